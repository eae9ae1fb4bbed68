package masters

import (
	"strings"
	"testing"

	"redlock-proxy/redlock/membership"
)

// The first master is connected to server a.
func TestWhichConnectionsAreMisdirected(t *testing.T) {
	for name, tt := range map[string]struct {
		runs             string
		working, failing bool
	}{
		"right":                          {"a,b,c", false, false},
		"another address is wrong":       {"a,a,c", false, false},
		"its address is wrong now":       {"b,b,c", false, false},
		"no new connections":             {",b,c", false, false},
		"moved":                          {"d,b,c", false, true},
		"crossed":                        {"b,a,c", true, true},
		"a twin whose server is down":    {",a,c", false, true},
		"a twin whose address is shared": {"c,a,c", false, true},
	} {
		for cause := range membership.HangsUp + 1 {
			want := tt.failing
			if cause == membership.NoCause || cause == membership.RefusesLocks {
				want = tt.working
			}
			if got := isMisdirected(strings.Split(tt.runs, ","), 0, "a", cause); got != want {
				t.Errorf("%s, cause %d: got %v, want %v", name, cause, got, want)
			}
		}
	}
}
