//go:build linux

package caller

import "testing"

func TestFailoverFailsIfTheFaultMissesItsClients(t *testing.T) {
	const clients = 4
	for _, tt := range []struct {
		name   string
		change func(*Failover)
		passes bool
	}{
		{"every history happened", func(*Failover) {}, true},
		{"a client stayed", func(f *Failover) { f.moved-- }, false},
		{"a form was not locked again", func(f *Failover) { delete(f.relocked, "del") }, false},
		{"no release was given up", func(f *Failover) { f.givenUp = 0 }, false},
		{"a drain interrupted no release", func(f *Failover) { f.Drain(0); f.givenUp, f.relocked = 0, nil }, true},
		{"a client stayed after a drain", func(f *Failover) { f.Drain(0); f.moved-- }, false},
	} {
		f := &Failover{moved: clients, givenUp: 1, relocked: map[string]int{"hash": 1, "token": 1, "del": 1}}
		tt.change(f)
		if err := f.checkCoverage(clients); (err == nil) != tt.passes {
			t.Errorf("%s: got %v, want it to pass: %t", tt.name, err, tt.passes)
		}
	}
}
