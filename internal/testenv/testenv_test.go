package testenv

import "testing"

func TestSeedDeterminesTheSequence(t *testing.T) {
	first := func(seed string) uint64 {
		t.Setenv("TEST_SEED", seed)
		return Rand(t).Uint64()
	}
	if unset, one, two := first(""), first("1"), first("2"); unset != one || one == two {
		t.Errorf("got %d by default, %d for seed 1 and %d for seed 2; want only the first two equal", unset, one, two)
	}
}

func TestInvalidSeedsAreRejected(t *testing.T) {
	for _, text := range []string{"0", "-1", "0x10", "1.5", "seed", "18446744073709551616"} {
		if seed, err := parseSeed(text); err == nil {
			t.Errorf("%q: got %d, want an error", text, seed)
		}
	}
}

func TestSortedYieldsInKeyOrderUntilBreak(t *testing.T) {
	got := ""
	for key, value := range Sorted(map[int]string{3: "c", 1: "a", 4: "d", 2: "b"}) {
		if got += value; key == 3 {
			break
		}
	}
	if got != "abc" {
		t.Errorf("got %q, want abc", got)
	}
}
