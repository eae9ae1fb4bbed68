package status

import (
	"testing"
	"time"

	"redlock-proxy/internal/grants"
	"redlock-proxy/proxy/internal/status/locktest"
)

// The period began an hour ago, and ended a minute ago.
func TestWhichGrantsAClientHeldInAPeriod(t *testing.T) {
	key, token := []byte("job"), []byte("me")
	for name, tt := range map[string]struct {
		change func(*grants.Grant)
		token  []byte
		want   bool
	}{
		"held throughout":         {func(*grants.Grant) {}, token, true},
		"without a token":         {func(*grants.Grant) {}, nil, true},
		"another token":           {func(*grants.Grant) {}, []byte("you"), false},
		"expired in the period":   {func(g *grants.Grant) { g.Expiry = -30 * time.Minute }, token, true},
		"expired before it":       {func(g *grants.Grant) { g.Expiry = -90 * time.Minute }, token, false},
		"granted after it":        {func(g *grants.Grant) { g.Granted = 0 }, token, false},
		"granted to another":      {func(g *grants.Grant) { g.Client++ }, token, false},
		"released":                {func(g *grants.Grant) { g.Server = 0 }, token, false},
		"deleted":                 {func(g *grants.Grant) { g.Deleted = true }, token, false},
		"its release has started": {func(g *grants.Grant) { g.ID = 0 }, token, true},
		"being granted again":     {func(g *grants.Grant) { g.ID++ }, token, false},
	} {
		t.Run(name, func(t *testing.T) {
			j := newJournal(locktest.Three())
			j.grants.Put(grants.LockOf(0, key, token), func(g *grants.Grant) {
				*g = grants.Grant{ID: 7, Issued: 7, Server: j.server, Client: somebody{}.ID(), Granted: -2 * time.Hour, Expiry: time.Hour}
				tt.change(g)
			})
			if id, held := j.HeldBy(somebody{}, 0, key, tt.token, time.Hour, time.Minute); held != tt.want || held && id != 7 {
				t.Errorf("got %d, %v; want 7 if held, %v", id, held, tt.want)
			}
		})
	}
}
