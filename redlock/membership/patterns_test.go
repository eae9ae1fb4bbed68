package membership

import "testing"

func TestPatternsAreStoredInTheirFormat(t *testing.T) {
	const text = `{"serial":3,"phase":8,"lock":"a%2Cb:%2A,%FF%22","data":"cache","cleared":"%FF%22","backends":"cache:6379","closed":true}`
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
		{}, {Serial: 1, Lock: both, Cleared: both}, {Serial: 2, Lock: a}, {Serial: 2, Lock: a, Cleared: a, Backends: b},
		{Serial: 2, Lock: both, Data: b, Cleared: b}, {Serial: 2, Phase: 4, Lock: a, Cleared: a, Closed: true}, {Serial: 2, Lock: b, Data: both},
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
