package stamp

import (
	"redlock-proxy/redlock/membership"
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	if got := Parse("7 3 run/original;5 1 old/original"); got.String() != "7 3 run/original" || got.Number != 7 {
		t.Errorf("got %v", got)
	}
	for _, text := range []string{"", "7", "7 3", "7 x a", "0 3 a", "-1 3 a", "9007199254740993 3 a", "WRONGTYPE Operation against"} {
		if got := Parse(text); got != (Stamp{}) {
			t.Errorf("%q: got %v, want none", text, got)
		}
	}
}

func TestBefore(t *testing.T) {
	known := Parse("100 3 a")
	for text, want := range map[string]bool{
		"":        true,
		"99 3 a":  true,
		"50 1 b":  true,
		"100 3 a": false,
		"900 1 a": false, // a second bootstrap
		"50 5 b":  false, // readmitted by a proxy whose clock is behind
	} {
		if got := Parse(text).Before(known); got != want {
			t.Errorf("%q before %v: got %v", text, known, got)
		}
	}
}

func TestFirstFollowsTheLastStampAndTheClock(t *testing.T) {
	for wall, want := range map[time.Duration]int64{time.Second: 1000, time.Millisecond: 101} {
		if got := Parse("100 3 a").First(membership.Admission{Serial: 5}, wall); got.Number != want {
			t.Errorf("at %v: got %v, want %d", wall, got, want)
		}
	}
}

func TestListFollowsMembers(t *testing.T) {
	set := &membership.Record{ID: "q", Admitted: make([]membership.Admission, 3), Masters: []string{"a", "b", "c"}}
	list := List{set.SetName(), []Stamp{{Number: 1}, {Number: 2}, {Number: 3}}}
	change := func(from *membership.Record, add string, leaves int) *membership.Record {
		next, err := from.Changed(add, leaves, from.Masters)
		if err != nil {
			t.Fatal(err)
		}
		return next
	}
	for name, tt := range map[string]struct {
		set  *membership.Record
		want []int64
	}{
		"unchanged":      {set, []int64{1, 2, 3}},
		"added":          {change(set, "d", membership.Nobody), []int64{1, 2, 3, 0}},
		"removed":        {change(set, "", 0), []int64{2, 3}},
		"replaced":       {change(set, "d", 1), []int64{1, 0, 3}},
		"changed twice":  {change(change(set, "", 0), "", 0), []int64{0}},
		"another quorum": {&membership.Record{ID: "other"}, []int64{0, 0, 0}},
	} {
		for member, want := range tt.want {
			if got := list.Of(tt.set, member).Number; got != want {
				t.Errorf("%s, member %d: got %d, want %d", name, member, got, want)
			}
		}
	}
}
