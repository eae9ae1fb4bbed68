package status

import (
	"testing"
	"time"

	"redlock-proxy/internal/grants"
	"redlock-proxy/proxy/internal/status/locktest"
)

func TestWhichGrantsAClientHolds(t *testing.T) {
	key, token := []byte("job"), []byte("me")
	for name, tt := range map[string]struct {
		change  func(*grants.Grant)
		token   []byte
		wantTTL time.Duration // 0 if it holds none
	}{
		"its token":          {func(*grants.Grant) {}, token, time.Hour},
		"without a token":    {func(*grants.Grant) {}, nil, time.Hour},
		"extended":           {func(g *grants.Grant) { g.SetTTL(time.Minute, 30_000) }, token, 30 * time.Second},
		"expired":            {func(g *grants.Grant) { g.SetTTL(-time.Minute, 1000) }, token, time.Second},
		"another token":      {func(*grants.Grant) {}, []byte("you"), 0},
		"granted to another": {func(g *grants.Grant) { g.Client++ }, token, time.Hour},
		"released":           {func(g *grants.Grant) { g.Server = 0 }, token, 0},
		"deleted":            {func(g *grants.Grant) { g.Deleted = true }, token, 0},
	} {
		t.Run(name, func(t *testing.T) {
			j := newJournal(locktest.Three())
			j.grants.Put(grants.LockOf(0, key, token), func(g *grants.Grant) {
				*g = grants.Grant{Server: j.server, Client: somebody{}.ID(), Granted: -time.Minute}
				g.SetTTL(g.Granted, time.Hour.Milliseconds())
				tt.change(g)
			})
			own, held := j.HeldBy(somebody{}, 0, key, tt.token)
			if held != (tt.wantTTL != 0) || held && own.TTL != tt.wantTTL {
				t.Errorf("got %+v, %v; want the TTL %v", own, held, tt.wantTTL)
			}
			if want := name == "granted to another"; held && own.ByOther != want {
				t.Errorf("got ByOther %v, want %v", own.ByOther, want)
			}
		})
	}
}
