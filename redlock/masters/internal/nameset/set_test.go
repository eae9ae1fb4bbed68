package nameset

import (
	"slices"
	"testing"
)

func TestNameSetFiltersRepeats(t *testing.T) {
	s := New()
	defer s.Close()
	got := slices.Concat(s.Filter([]string{"a", "", "a"}), s.Filter([]string{"", "b", "a"}))
	if want := []string{"a", "", "b"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFullNameSetStopsGrowingAndPassesNewNames(t *testing.T) {
	s := New()
	defer s.Close()
	for hash := uint64(1); hash <= maxSlots; hash++ {
		if !s.add(hash) {
			t.Fatalf("hash %d was taken for a repeat", hash)
		}
	}
	if first, last := s.add(1), s.add(maxSlots); first || !last || len(s.slots) != maxSlots {
		t.Errorf("first hash is new: %v, last hash is new: %v, %d slots; want false, true, %d", first, last, len(s.slots), maxSlots)
	}
}
