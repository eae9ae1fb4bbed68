package membership

import (
	"slices"
	"testing"
)

func TestPatternsAreStoredInTheirFormat(t *testing.T) {
	const text = `{"serial":3,"phase":8,"lock":"a%2Cb:%2A,%FF%22","data":"cache","cleared":{"cache:6379":"%FF%22"},"closed":true}`
	entry := Patterns{Serial: 3, Phase: 8, Lock: StringSet{"a,b:*", "\xff\""}, Data: StringSet{"cache"}, Closed: true}.
		Clear(StringSet{"\xff\""}, "cache:6379")
	if got := entry.String(); got != text {
		t.Errorf("got %s, want %s", got, text)
	}
	if got := ParsePatterns(text); !got.Equal(entry) || !got.Lock.Has("\xff\"") {
		t.Errorf("got %#v, want %#v", got, entry)
	}
	for _, invalid := range []string{"", "{", `{"lock":"a"}`, `{"serial":1,"lock":"%"}`} {
		if got := ParsePatterns(invalid); !got.Equal(Patterns{}) {
			t.Errorf("%s: got %v, want no entry", invalid, got)
		}
	}
}

func TestPatternsMergeInAnyOrder(t *testing.T) {
	a, b, both := StringSet{"a"}, StringSet{"b"}, StringSet{"a", "b"}
	entries := []Patterns{
		{}, Patterns{Serial: 1, Lock: both}.Clear(both, "x"), {Serial: 2, Lock: a}, Patterns{Serial: 2, Lock: a}.Clear(a, "x"),
		Patterns{Serial: 2, Lock: both, Data: b}.Clear(b, "x"), Patterns{Serial: 2, Phase: 4, Lock: a, Closed: true}.Clear(a, "x"),
		{Serial: 2, Lock: b, Data: both}, Patterns{Serial: 1, Lock: both}.Clear(b, "y"),
	}
	for _, x := range entries {
		for _, y := range entries {
			for _, z := range entries {
				if first, second := x.Merge(y).Merge(z), z.Merge(y).Merge(x).Merge(y); !first.Equal(second) {
					t.Errorf("%v, %v and %v merge to %v or %v", x, y, z, first, second)
				}
			}
		}
	}
	if got := entries[1].Merge(entries[7]).Cleared; !got["x"].Includes(both) || !slices.Equal(got["y"], b) {
		t.Errorf("got %v, want each backend to keep its own cleared patterns", got)
	}
	if got, want := entries[3].Merge(entries[6]), (Patterns{Serial: 2, Lock: both, Closed: true}); !got.Equal(want) {
		t.Errorf("concurrent changes merge to %v, want %v", got, want)
	}
}

func TestPatternsApplyUntilTheLocksLeaveTheMasters(t *testing.T) {
	const second = phases + OnMasters
	first, next := Patterns{Serial: 1}, Patterns{Serial: 2, Phase: EntryPhase(ToMasters)}
	for phase, want := range map[Phase][2]bool{OnMasters: {true, true}, ToData: {true, true}, OnData: {}, ToMasters: {false, true}, second: {false, true}} {
		if got := [2]bool{first.AppliesIn(phase), next.AppliesIn(phase)}; got != want || (Patterns{}).AppliesIn(phase) {
			t.Errorf("phase %d: got %v, want %v", phase, got, want)
		}
	}
}
