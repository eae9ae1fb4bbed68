package membership

import (
	"fmt"
	"slices"
	"testing"
)

// twoEmptied returns five masters, of which the first two have restarted empty. The records
// name them m0 to m4, and the proxy uses its own prefix.
func twoEmptied(prefix string, first, second Admission) []View {
	r := Record{Quorum: "redlock", OpTimeout: 50}
	for i := range 5 {
		r.Masters = append(r.Masters, fmt.Sprint("m", i))
		r.Admitted = append(r.Admitted, Admission{1, lifeOf(i, 1).String()})
	}
	r.Admitted[0], r.Admitted[1] = first, second
	views := make([]View, 5)
	for i := range views {
		views[i] = View{Name: fmt.Sprint(prefix, i), Open: true, ID: lifeOf(i, 1), Record: r.at(i), LastSeen: 1}
	}
	emptied(views, 0, 2)
	emptied(views, 1, 2)
	return views
}

// A proxy with its own addresses for the masters must guess the places of two empty ones.
// If proxies kept different guesses, they would take over each other's resyncs for ever.
func TestProxiesAgreeOnThePlacesOfEmptyMasters(t *testing.T) {
	claim := func(master int) Admission { return Admission{2, claimFor(lifeOf(master, 2))} }
	for name, entries := range map[string][2]Admission{
		"both claimed":      {claim(1), claim(0)},
		"one claimed":       {claim(1), {1, lifeOf(1, 1).String()}},
		"one claimed twice": {claim(1), claim(1)},
		"one admitted":      {{3, lifeOf(1, 2).String()}, claim(1)},
	} {
		for _, prefix := range []string{"m", "relay"} {
			plan := Config{Name: "redlock", Size: 5, OpTimeout: 50}.Evaluate(twoEmptied(prefix, entries[0], entries[1]), nil)
			if got, want := plan.Voters.Masters, []int{1, 0, 2, 3, 4}; !slices.Equal(got, want) {
				t.Errorf("%s, names %s0…: got places %v, want %v", name, prefix, got, want)
			}
		}
	}
}
