package masters

import (
	"slices"
	"testing"

	"redlock-proxy/redlock"
)

func TestSimulatedClientSeesOnlyTheLockThatItWasShown(t *testing.T) {
	standIn := make([]byte, redlock.LargeValue+1)
	for name, tt := range map[string]struct {
		shown redlock.State
		want  []redlock.GrantID
	}{
		"token":                   {redlock.State{Value: []byte("a"), ID: 64}, []redlock.GrantID{64, 65}},
		"token without an ID":     {redlock.State{Value: []byte("c")}, []redlock.GrantID{0}},
		"withheld token":          {redlock.State{Value: standIn, ID: 64}, []redlock.GrantID{64}},
		"withheld, another grant": {redlock.State{Value: standIn, ID: 192}, nil},
		"withheld, without an ID": {redlock.State{Value: standIn}, nil},
		"hidden in a split vote":  {redlock.State{ID: 64}, nil},
	} {
		attempts := []*attemptLog{{token: "a", id: 64}, {token: "a", id: 65}, {token: "b", id: 128}, {token: "c"}}
		f := new(oneFault)
		f.attempts = map[string][]*attemptLog{"k": attempts}
		f.noteSeen("k", tt.shown)
		var got []redlock.GrantID
		for _, a := range attempts {
			if a.seen {
				got = append(got, a.id)
			}
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got the grants %v, want %v", name, got, tt.want)
		}
	}
}
