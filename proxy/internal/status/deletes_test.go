package status

import (
	"testing"

	"redlock-proxy/internal/grants"
	"redlock-proxy/proxy/internal/status/locktest"
)

// A cron script releases its lock over a new connection.
func TestFormerHolderIsRecognizedByHost(t *testing.T) {
	j := newJournal(locktest.Three())
	grant := func(addr string) *grants.Grant {
		return &grants.Grant{Server: j.server, Client: -1, Holder: &grants.Identity{Addr: addr}, Expiry: 1}
	}
	for _, test := range []struct {
		old, current string
		want         bool
	}{
		{"10.1.1.1:4", "10.1.1.2:4", true},
		{"10.1.1.1:4", "10.1.1.1:6", false},
		{"10.1.1.3:4", "10.1.1.2:4", false},
	} {
		if got := j.isFormerHolder(somebody{}, grant(test.old), grant(test.current)); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}
