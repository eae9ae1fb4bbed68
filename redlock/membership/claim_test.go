package membership

import (
	"strings"
	"testing"
)

// emptied puts another server, which is empty, in the place of master k.
func emptied(views []View, k, life int) {
	views[k].ID, views[k].Record, views[k].Keys = lifeOf(k, life), nil, 0
}

func reported(t *testing.T, raw []byte) *Record {
	t.Helper()
	r, err := ParseRecord(raw, "redlock")
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestAMasterIsRestoredOnlyWhenTheOthersKnowThatItsPredecessorHasNoVote(t *testing.T) {
	views := healthy()
	emptied(views, 1, 2)
	a := threeMasters.Evaluate(views, nil)
	if a.Statuses[1].Loss.Enough || !a.Statuses[1].Lost {
		t.Fatalf("loss %+v before any record tells of it", a.Statuses[1].Loss)
	}
	views[0].Record = a.Statuses[0].Write
	a = threeMasters.Evaluate(views, nil)
	if a.Statuses[1].Loss.Enough || !a.Statuses[1].Loss.Known.Has(0) {
		t.Errorf("loss %+v, and m3 may still vote together with the old m2", a.Statuses[1].Loss)
	}
	a = obey(t, threeMasters, views, a)
	if l := a.Statuses[1].Loss; !l.Enough || l.Known != 0b101 {
		t.Errorf("loss %+v, known to m1 and m3", l)
	}
	restored(threeMasters, views, 1)
	a = obey(t, threeMasters, views, threeMasters.Evaluate(views, nil))
	if a.Statuses[1].Serial != 3 {
		t.Errorf("status %+v of what was restored", a.Statuses[1])
	}
}

func TestARestorationIsGoodForTheLossThatItAnswers(t *testing.T) {
	views := healthy()
	emptied(views, 1, 2)
	obey(t, threeMasters, views, threeMasters.Evaluate(views, nil))
	restored(threeMasters, views, 1)
	for _, k := range []int{0, 2} { // by another proxy: admitted, and its clock stepped
		r := reported(t, views[k].Record)
		r.Admitted[1] = Admission{Serial: r.Admitted[1].Serial + 2}
		views[k].Record = r.at(k)
	}
	if a := threeMasters.Evaluate(views, nil); a.Statuses[1].Serial != 0 || a.Statuses[1].Restored || !a.Statuses[1].Lost {
		t.Errorf("admitted for an older loss: %+v", a.Statuses[1])
	}
}

func TestAPeerThatCannotBeToldKeepsAMasterOut(t *testing.T) {
	views := healthy()
	emptied(views, 1, 2)
	views[2].Open, views[2].Reason = false, "refused"
	obey(t, threeMasters, views, threeMasters.Evaluate(views, nil))
	restored(threeMasters, views, 1)
	views[2].Open, views[2].Reason = true, ""
	if a := threeMasters.Evaluate(views, nil); a.Statuses[1].Restored || a.Statuses[1].Loss.Enough {
		t.Errorf("m3 came back and does not know of the loss: %+v", a.Statuses[1].Loss)
	}
}

func TestAMasterWithDataFromBeforeItsLastAdmissionIsNotTrusted(t *testing.T) {
	views := healthy()
	for _, k := range []int{0, 2} {
		views[k].Record = recordOf(k, 1, 2, 1)
	}
	views[1].Durable, views[1].ID = true, lifeOf(1, 3) // an old disk, or another server: life 2 had it all
	a := obey(t, threeMasters, views, threeMasters.Evaluate(views, nil))
	if s := a.Statuses[1]; s.Serial != 0 || !a.Statuses[1].Lost || !strings.Contains(s.Reason, "outdated data") {
		t.Errorf("%+v", s)
	}
}

func TestADiskCountsWhenThosePeersFailThatWereToRefillIt(t *testing.T) {
	views := healthy()
	views[1].Durable, views[1].ID = true, lifeOf(1, 2)
	if a := obey(t, threeMasters, views, threeMasters.Evaluate(views, nil)); !a.Statuses[1].Lost {
		t.Fatalf("it is not refilled: %+v", a.Statuses[1])
	}
	views[2].Open, views[2].Reason = false, "refused"
	if a := obey(t, threeMasters, views, threeMasters.Evaluate(views, nil)); a.Statuses[1].Serial == 0 {
		t.Errorf("%+v", a.Statuses[1])
	}
}

func TestOfFiveMastersOneNeedNotBeTold(t *testing.T) {
	views := make([]View, 5)
	for i := range views {
		views[i] = View{Name: string(rune('a' + i)), Open: true, ID: lifeOf(i, 1), Record: recordOf(i, 1, 1, 1, 1, 1), LastSeen: 1}
	}
	e := Config{Name: "redlock", Size: 5, OpTimeout: 50}
	emptied(views, 4, 2)
	a := e.Evaluate(views, nil)
	for k := range 3 { // d can not be written
		views[k].Record = a.Statuses[k].Write
	}
	if l := e.Evaluate(views, nil).Statuses[4].Loss; !l.Enough || l.Known != 0b00111 {
		t.Errorf("loss %+v: every majority with the old e has one of a, b, c", l)
	}
}

func TestAServerThatLostItsPlaceStaysOut(t *testing.T) {
	views := healthy() // of a proxy that still reaches the old m2 …
	elsewhere := healthy()
	emptied(elsewhere, 1, 2) // … and of one that does not
	a := threeMasters.Evaluate(elsewhere, nil)
	for _, claimed := range []string{"claimed", "admitted"} {
		obey(t, threeMasters, elsewhere, a)
		views[0].Record, views[2].Record = elsewhere[0].Record, elsewhere[2].Record
		b := threeMasters.Evaluate(views, nil)
		switch s := b.Statuses[1]; {
		case s.Serial != 0 || !s.Taken || b.Statuses[1].Lost || !strings.Contains(s.Reason, "different servers"):
			t.Errorf("%s: %+v", claimed, s)
		case !b.Settled():
			t.Errorf("%s: the record that shows it is overwritten", claimed)
		}
		if got := numbers(3, func(i int) bool { return b.Statuses[i].Serial > 0 }); got != "13" {
			t.Errorf("%s: %q vote", claimed, got)
		}
		restored(threeMasters, elsewhere, 1)
		a = threeMasters.Evaluate(elsewhere, nil)
	}
	this := []bool{false, true, false}
	if b := threeMasters.Evaluate(views, admissions(this, false)); b.Statuses[1].Taken || !b.Statuses[1].Lost || b.Statuses[1].Claim.Serial == 0 {
		t.Errorf("an operator can not say which is the right one: %+v", b.Statuses[1])
	}
	if b := obey(t, threeMasters, views, threeMasters.Evaluate(views, admissions(this, true))); b.Statuses[1].Serial == 0 {
		t.Errorf("an operator can not force it: %+v", b.Statuses[1])
	}
}

func TestAnotherServersClaimIsLeftAloneForAWhile(t *testing.T) {
	views, elsewhere := healthy(), healthy()
	emptied(views, 1, 2)
	emptied(elsewhere, 1, 3)
	a := obey(t, threeMasters, views, threeMasters.Evaluate(views, nil))
	elsewhere[0].Record, elsewhere[2].Record = views[0].Record, views[2].Record
	if b := threeMasters.Evaluate(elsewhere, nil); !b.Statuses[1].Taken || !b.Settled() {
		t.Errorf("two servers take the place from each other for ever: %+v", b.Statuses[1])
	}
	elsewhere[1].Claimed = claimFor(lifeOf(1, 2))
	if b := threeMasters.Evaluate(elsewhere, nil); b.Statuses[1].Claim.Serial != 3 {
		t.Errorf("%+v, want a claim in the place of its own, for what was there before", b.Statuses[1])
	}
	elsewhere[1].Claimed, elsewhere[1].Claim, elsewhere[1].ClaimAge = "", a.Set.Admitted[1], claimPatience+1
	if b := threeMasters.Evaluate(elsewhere, nil); b.Statuses[1].Claim.Serial != 3 {
		t.Errorf("%+v, want a claim: nobody works on the other one", b.Statuses[1])
	}
	back := healthy() // its name led elsewhere for a moment only
	back[0].Record, back[2].Record = views[0].Record, views[2].Record
	back[1].Claim, back[1].ClaimAge = a.Set.Admitted[1], claimPatience+1
	if b := threeMasters.Evaluate(back, nil); b.Statuses[1].Claim.Serial != 3 || !b.Statuses[1].Lost {
		t.Errorf("%+v: out for ever, and it has lost nothing", b.Statuses[1])
	}
}

func TestAWithdrawnPlaceIsClaimedToo(t *testing.T) {
	views := healthy()
	for i := range views {
		views[i].Record = recordOf(i, 1, 0, 1)
	}
	if a := threeMasters.Evaluate(views, nil); a.Statuses[1].Claim != (Admission{3, claimFor(views[1].ID)}) {
		t.Errorf("%+v: another proxy may restore another server for the same withdrawal", a.Statuses[1])
	}
}

func TestWhatEndsAVoteIsNewerThanWhatGivesIt(t *testing.T) {
	life, claim := Admission{2, lifeOf(1, 2).String()}, Admission{2, claimFor(lifeOf(1, 3))}
	for _, pair := range [][2]Admission{{life, claim}, {claim, life}} {
		if got := pair[0].newer(pair[1]); got != claim {
			t.Errorf("of %v and %v: %v", pair[0], pair[1], got)
		}
	}
	r := Record{Admitted: []Admission{claim}}
	if !r.Deposes([]Admission{life}, 0) {
		t.Error("a claim of the same serial leaves it its vote")
	}
}

func TestAVoteCountsOnlyBesideThoseThatHaveTheirs(t *testing.T) {
	known := reported(t, recordOf(0, 1, 1, 1)).Admitted
	withdrawn, claimed, newer := recordOf(0, 1, 0, 1), reported(t, recordOf(0, 1, 1, 1)), recordOf(0, 1, 2, 1)
	claimed.Admitted[1] = Admission{2, claimFor(lifeOf(1, 2))}
	for _, tt := range []struct {
		name    string
		raw     []byte
		deposes bool
	}{
		{"nothing new", recordOf(0, 1, 1, 1), false},
		{"a clock stepped", withdrawn, true},
		{"a place is claimed", claimed.at(0), true},
		{"it was given away", newer, true},
	} {
		if got := reported(t, tt.raw).Deposes(known, 1); got != tt.deposes {
			t.Errorf("%s: %v", tt.name, got)
		}
	}
	if reported(t, newer).Deposes(claimed.Admitted, 1) {
		t.Error("a place that had no vote is given one: the others keep theirs")
	}
}

// known by other names than those in the records
func elsewhere(views []View) []View {
	for i := range views {
		views[i].Name = "other-" + views[i].Name
	}
	return views
}

func TestAPlaceIsNotClaimedFromAMasterThatCanNotBeReached(t *testing.T) {
	named := func(views []View) []View {
		for i := range views {
			r := reported(t, views[i].Record)
			r.Masters = []string{"m1", "m2", "m3"}
			views[i].Record = r.at(i)
		}
		return elsewhere(views)
	}
	views := named(healthy())
	emptied(views, 0, 2) // the first, by another name, so nobody can tell its place …
	views[1].Open, views[1].Reason = false, "refused"
	e := threeMasters
	if a := e.Evaluate(views, nil); !a.Settled() || a.Statuses[0].Claim.Serial != 0 {
		t.Errorf("took the place of one that is away: %+v", a.Statuses)
	}
	e.Voters = &Voters{Masters: []int{0, 1, 2}, Set: reported(t, views[2].Record).SetName()} // … but who knew it before
	if a := e.Evaluate(views, nil); a.Voters.Masters[0] != 0 || a.Statuses[0].Claim.Serial != 2 {
		t.Errorf("voters %+v, %+v", a.Voters, a.Statuses[0])
	}
	e.Voters, views[1].Open, views[1].Reason = nil, true, ""
	if a := e.Evaluate(views, nil); a.Voters.Masters[0] != 0 || a.Statuses[0].Claim.Serial != 2 {
		t.Errorf("the only place left: voters %+v, %+v", a.Voters, a.Statuses[0])
	}
}

// The records went back, and only one proxy remembers a later admission. If it raised the serial
// only after the other's readmission, the delayed restart would begin again.
func TestProxyRaisesAClaimBelowASerialThatItHasSeen(t *testing.T) {
	views := healthy()
	views[1].Stepped, views[1].LastSeen = "its data went back", 2
	for range 3 {
		obey(t, threeMasters, views, threeMasters.Evaluate(views, nil))
	}
	views[1].LastSeen = 4
	obey(t, threeMasters, views, threeMasters.Evaluate(views, nil))
	a := threeMasters.Evaluate(views, nil)
	if s := a.Statuses[1]; !s.Lost || s.Loss.By.Serial != 4 || !s.Loss.Enough || !a.Settled() {
		t.Errorf("got %+v, want a settled loss with serial 4", s)
	}
}
