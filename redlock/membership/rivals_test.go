package membership

import (
	"fmt"
	"slices"
	"testing"
)

// quorumAndSpare returns n members and an empty master named "new".
func quorumAndSpare(n int) (views []View) {
	for i := range n {
		views = append(views, View{Name: fmt.Sprint("m", i+1), Open: true, ID: lifeOf(i, 1), Record: recordOf(i, slices.Repeat([]int{1}, n)...)})
	}
	return append(views, View{Name: "new", Open: true, ID: lifeOf(n, 1)})
}

// eachSplit visits every way in which the members from i on can take one of the changes, or none.
func eachSplit(views []View, changes []*Record, i int, name string, visit func(string, []View)) {
	if i == len(views)-1 {
		visit(name, slices.Clone(views))
		return
	}
	eachSplit(views, changes, i+1, name+"-", visit)
	for _, c := range changes {
		if place := slices.Index(c.From, i+1); place >= 0 {
			next := slices.Clone(views)
			next[i].Record = c.at(place)
			eachSplit(next, changes, i+1, name+c.Change, visit)
		}
	}
}

func eachRivalry(t *testing.T, visit func(name string, views []View)) {
	for n, leavers := range map[int][]int{2: {Nobody, Nobody}, 3: {Nobody, Nobody, 0, 0, 1, 1, 2}, 4: {Nobody, 0, 0, 3}} {
		views := quorumAndSpare(n)
		var changes []*Record
		for i, leaves := range leavers {
			add := "new"
			if n == 4 && i >= 2 {
				add = ""
			}
			c := proposed(t, views, add, leaves)
			c.Change = string(rune('a' + i))
			changes = append(changes, c)
		}
		eachSplit(views, changes, 0, "", visit)
	}
}

func TestRivalChangesEndWithAllRemainingMembersVoting(t *testing.T) {
	eachRivalry(t, func(name string, views []View) {
		plan := obey(t, fourMasters, views, fourMasters.Evaluate(views, nil))
		for _, k := range plan.Voters.Masters {
			if k == Nobody || views[k].Name != "new" && plan.Statuses[k].Serial == 0 {
				t.Fatalf("split %s: master %d does not vote: %+v", name, k, plan.Statuses)
			}
		}
	})
}

// A proxy may miss any masters, find them empty, or still see their records from before the changes.
func TestAllProxiesDecideForTheSameRival(t *testing.T) {
	eachRivalry(t, func(name string, views []View) {
		n, winners := len(views)-1, map[string]bool{}
		emptied := quorumAndSpare(n)
		for k := range emptied {
			emptied[k].Record = nil
		}
		for _, missed := range [][]View{emptied, quorumAndSpare(n), slices.Repeat([]View{{Reason: "refused"}}, n)} {
			for hidden := range Bitset(1) << n {
				part := slices.Clone(views)
				for k := range n {
					if hidden.Has(k) {
						part[k] = missed[k]
					}
				}
				if set := fourMasters.Evaluate(part, nil).Set; set.Decided {
					winners[set.Change] = true
				}
			}
		}
		if len(winners) > 1 {
			t.Fatalf("split %s: got the winners %v, want one", name, winners)
		}
	})
}

func TestRemovalThatHalfOfTheMastersHave(t *testing.T) {
	for name, c := range map[string]struct {
		leaver, third, votes int
		reachable            bool
	}{
		"the third is empty":                      {leaver: 3, third: 1, reachable: true, votes: 2},
		"the third may still have its old record": {leaver: 3, third: 1},
		"the third may have won a tie":            {leaver: 3, third: 0, reachable: true},
		"the leaver may win a tie":                {leaver: 0, third: 2, reachable: true},
	} {
		t.Run(name, func(t *testing.T) {
			views := quorumAndSpare(4)
			next := proposed(t, views, "", c.leaver)
			for place, from := range next.From {
				views[from-1].Record = next.at(place)
			}
			if views[c.third].Record = nil; !c.reachable {
				views[c.third].Open, views[c.third].Reason = false, "refused"
			}
			views[c.leaver].Open, views[c.leaver].Reason = false, "refused"
			if plan := obey(t, fourMasters, views, fourMasters.Evaluate(views, nil)); plan.Votes() != c.votes {
				t.Errorf("got %+v, want %d votes", plan.Statuses, c.votes)
			}
			views[c.leaver].Open, views[c.leaver].Reason = true, ""
			if plan := obey(t, fourMasters, views, fourMasters.Evaluate(views, nil)); plan.Votes() != 2 {
				t.Errorf("got %+v, want 2 votes once the leaver can be sealed", plan.Statuses)
			}
		})
	}
}

func TestRivalReplacementsOfADeadMaster(t *testing.T) {
	views := quorumAndSpare(3)
	winner, loser := proposed(t, views, "new", 0), proposed(t, views, "new", 0)
	views[0].Open, views[0].Reason = false, "refused"
	views[1].Record, views[2].Record, views[3].Record = winner.at(1), loser.at(2), loser.at(0)
	obey(t, fourMasters, views, fourMasters.Evaluate(views, nil))
	restored(fourMasters, views, 3)
	if plan := obey(t, fourMasters, views, fourMasters.Evaluate(views, nil)); plan.Votes() != 3 {
		t.Errorf("got %+v, want three votes", plan.Statuses)
	}
}

func TestAWithdrawalInALosingChangeIsKept(t *testing.T) {
	views := quorumAndSpare(3)
	winner, loser := proposed(t, views, "new", 0), proposed(t, views, "new", 0)
	loser.Admitted[1] = Admission{Serial: 2}
	views[1].Record, views[2].Record = winner.at(1), loser.at(2)
	if plan := obey(t, fourMasters, views, fourMasters.Evaluate(views, nil)); !plan.Statuses[1].Lost {
		t.Errorf("got %+v, want a resync", plan.Statuses[1])
	}
}
