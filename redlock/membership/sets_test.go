package membership

import (
	"slices"
	"strings"
	"testing"
)

// threeAndOne is three masters of a quorum and a fourth that is empty.
func threeAndOne() []View {
	return append(healthy(), View{Name: "m4", Open: true, ID: lifeOf(3, 1)})
}

var fourMasters = Config{Name: "redlock", Size: 4, OpTimeout: 50}

// proposed is the change of set that the views would lead to.
func proposed(t *testing.T, views []View, add string, leaves int) *Record {
	t.Helper()
	a := fourMasters.Evaluate(views, nil)
	next, err := a.Set.Changed(add, leaves, a.Voters.Names)
	if err != nil {
		t.Fatal(err)
	}
	return next
}

func TestAChangeThatOneMasterHasIsCarriedOnByEveryProxy(t *testing.T) {
	views := threeAndOne()
	e := fourMasters
	e.Proposal = proposed(t, views, "m4", Nobody)
	a := e.Evaluate(views, nil)
	if got := numbers(4, func(i int) bool { return a.Statuses[i].Write != nil }); got != "123" {
		t.Fatalf("writes to %q, want those that stay", got)
	}
	views[1].Record = a.Statuses[1].Write // and the one that began it dies
	a = fourMasters.Evaluate(views, nil)
	if got := numbers(4, func(i int) bool { return a.Statuses[i].Serial > 0 }); got != "" {
		t.Errorf("%q vote between two sets", got)
	}
	a = obey(t, fourMasters, views, a)
	if got := numbers(4, func(i int) bool { return a.Statuses[i].Serial > 0 }); got != "123" || len(a.Voters.Masters) != 4 || !a.Statuses[3].Lost {
		t.Errorf("%q vote of %+v: %+v", got, a.Voters, a.Statuses)
	}
	restored(fourMasters, views, 3)
	a = obey(t, fourMasters, views, fourMasters.Evaluate(views, nil))
	if got := numbers(4, func(i int) bool { return a.Statuses[i].Serial > 0 }); got != "1234" {
		t.Errorf("%q vote at last: %+v", got, a.Statuses)
	}
}

func TestAWithdrawalThatMetAChangeIsKept(t *testing.T) {
	views := threeAndOne()
	next := proposed(t, views, "m4", Nobody)
	views[0].Record = next.at(0)
	for i := 1; i < 3; i++ {
		views[i].Record = recordOf(i, 1, 1, 0) // master 3 was withdrawn meanwhile
	}
	a := obey(t, fourMasters, views, fourMasters.Evaluate(views, nil))
	if got := numbers(4, func(i int) bool { return a.Statuses[i].Serial > 0 }); got != "12" || !a.Statuses[2].Lost {
		t.Errorf("%q vote: %+v", got, a.Statuses)
	}
}

func TestOfTwoChangesTheOneWithAMajorityCounts(t *testing.T) {
	views := threeAndOne()
	one, two := proposed(t, views, "m4", 0), proposed(t, views, "m4", 2)
	one.Change, two.Change = "z", "a"
	views[1].Record = one.at(1)
	views[0].Record = two.at(0)
	a := fourMasters.Evaluate(views, nil)
	if got := numbers(4, func(i int) bool { return a.Statuses[i].Serial > 0 }); got != "" || a.Set.Decided || a.Statuses[0].Write != nil {
		t.Errorf("%q vote, or a change is decided or overwritten, while two are under way", got)
	}
	views[1].Record = two.at(1) // as if it had taken the other one first
	views[2].Record = one.at(2)
	a = obey(t, fourMasters, views, fourMasters.Evaluate(views, nil))
	if a.Set.Change != "a" || a.Voters.Masters[2] != 3 {
		t.Errorf("set %+v, voters %+v", a.Set, a.Voters)
	}
}

func TestASetHasNoVotesUntilAMajorityOfTheOldOneHasIt(t *testing.T) {
	t.Run("two changes, with a quorum of the new set each", func(t *testing.T) {
		views := append(threeAndOne()[:3], View{Name: "m4", Open: true, ID: lifeOf(3, 1), Keys: 5, LastSeen: 1})
		for i := range views {
			views[i].Record = recordOf(i, 1, 1, 1, 1)
		}
		one, two := proposed(t, views, "", 3), proposed(t, views, "", 0)
		for i := range 2 {
			views[i].Record, views[i+2].Record = one.at(i), two.at(i+1)
		}
		for _, pair := range [][2]int{{0, 1}, {2, 3}} { // this proxy reaches no others
			part := slices.Clone(views)
			for k := range part {
				part[k].Open = k == pair[0] || k == pair[1]
				part[k].Reason = "refused"
			}
			a := fourMasters.Evaluate(part, nil)
			if got := numbers(4, func(i int) bool { return a.Statuses[i].Serial > 0 }); got != "" {
				t.Errorf("%q vote", got)
			}
		}
	})
	t.Run("one of the old set and the one that joins, when all it may have forgotten has expired", func(t *testing.T) {
		views := threeAndOne()
		next := proposed(t, views, "m4", 2)
		views[0].Open, views[0].Reason = false, "refused"
		views[1].Record = next.at(1)
		views[2].Open, views[2].Reason = false, "refused"
		restored(fourMasters, views, 3)
		a := obey(t, fourMasters, views, fourMasters.Evaluate(views, nil))
		if got := numbers(4, func(i int) bool { return a.Statuses[i].Serial > 0 }); got != "" {
			t.Errorf("%q vote: master 1 and 3 may still vote in the old set", got)
		}
	})
	t.Run("a majority that has it no longer is remembered", func(t *testing.T) {
		views := threeAndOne()
		next := proposed(t, views, "m4", 2)
		views[0].Record, views[1].Record = next.at(0), next.at(1)
		restored(fourMasters, views, 3)
		a := obey(t, fourMasters, views, fourMasters.Evaluate(views, nil))
		views[3].Restored = ""
		views[0].Open, views[0].Reason = false, "refused"
		a = fourMasters.Evaluate(views, nil)
		if got := numbers(4, func(i int) bool { return a.Statuses[i].Serial > 0 }); got != "24" {
			t.Errorf("%q vote: %+v", got, a.Statuses)
		}
	})
}

func TestAProxyDoesNotGoBackToASetThatIsOver(t *testing.T) {
	views := threeAndOne()
	next := proposed(t, views, "m4", 2)
	views[0].Record, views[1].Record = next.at(0), next.at(1)
	e := fourMasters
	a := obey(t, e, views, e.Evaluate(views, nil))
	e.Seen, e.Last = true, a.Set
	views[0].ID, views[0].Record = lifeOf(0, 2), nil // m1 lost all and got its locks back …
	obey(t, e, views, e.Evaluate(views, nil))
	restored(e, views, 0)
	for _, k := range []int{1, 3} { // … and only m3 is there, which was replaced
		views[k].Open, views[k].Reason = false, "refused"
	}
	for range 2 {
		a = obey(t, e, views, e.Evaluate(views, nil))
		if got := numbers(4, func(i int) bool { return a.Statuses[i].Serial > 0 }); got != "" {
			t.Errorf("%q vote, and m2 and m4 may: voters %+v", got, a.Voters)
		}
		e.Last = a.Set
	}
}

func TestALosingChangeIsNotTakenForTheOneBefore(t *testing.T) {
	views := threeAndOne()
	one, two := proposed(t, views, "m4", 2), proposed(t, views, "m4", 0) // m4 in the place of m3, of m1
	views[0].Record, views[1].Record, views[2].Record = one.at(0), one.at(1), two.at(2)
	views[2].Durable, views[2].ID = true, lifeOf(2, 2)
	restored(fourMasters, views, 3)
	obey(t, fourMasters, views, fourMasters.Evaluate(views, nil))
	views[3].Restored = ""
	e := Config{Name: "redlock", Size: 5, OpTimeout: 50}
	views = append(views, View{Name: "m5", Open: true, ID: lifeOf(4, 1)})
	a := e.Evaluate(views, nil)
	next, err := a.Set.Changed("m5", Nobody, a.Voters.Names)
	if err != nil {
		t.Fatal(err)
	}
	views[0].Record = next.at(0)
	a = obey(t, e, views, e.Evaluate(views, nil))
	if a.Voters.Masters[2] != 3 || a.Statuses[2].Serial != 0 {
		t.Errorf("m3, which was replaced, has the place of m4 or votes: voters %+v, status %+v", a.Voters, a.Statuses[2])
	}
}

func TestAMasterThatMissedTwoChangesIsRefilled(t *testing.T) {
	views := threeAndOne()
	first := proposed(t, views, "m4", Nobody)
	for i := range 3 {
		views[i].Record = first.at(i)
	}
	restored(fourMasters, views, 3)
	obey(t, fourMasters, views, fourMasters.Evaluate(views, nil))
	old := views[0].Record
	for range 2 { // one leaves and comes back
		a := fourMasters.Evaluate(views, nil)
		next, err := a.Set.Changed("m4", 3, a.Voters.Names)
		if err != nil {
			t.Fatal(err)
		}
		for i := 1; i < 3; i++ {
			views[i].Record = next.at(i)
		}
	}
	views[0].Record = old
	a := fourMasters.Evaluate(views, nil)
	if a.Statuses[0].Serial != 0 || !a.Statuses[0].Lost || !strings.Contains(a.Statuses[0].Reason, "missed a membership change") {
		t.Errorf("status %+v", a.Statuses[0])
	}
}
