package e2e

import (
	"fmt"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// Many libraries give up a lock at the first failed renewal.
func TestRenewalsOutlastAHangDuringReplace(t *testing.T) {
	tier.Set(t, tier.Timing) // the change must end within a command's time
	for name, victims := range map[string][]int{"leaver": {0}, "joiner": {3}, "both": {0, 3}} {
		t.Run(name, func(t *testing.T) {
			m := changeSite(t, 3)
			proxies := []*harness.Proxy{startBeforeChange(t, binary, m.addrs()), startBeforeChange(t, binary, m.addrs())}
			var steps []step
			var conns []*harness.Conn
			for i, p := range proxies {
				for _, s := range holderSteps(t, proxies[0], fmt.Sprint("job", i)) {
					steps, conns = append(steps, s), append(conns, dial(t, p.Addr))
				}
			}
			repeatDuring(t, len(steps), func(client, _ int) error {
				time.Sleep(10 * time.Millisecond)
				s := steps[client]
				got, err := conns[client].Do(s.args...)
				return errorUnless(got == s.want, fmt.Sprintf("%q: got %s, %v, want %s", s.args, got, err, s.want))
			}, func() {
				beginChange(t, proxies[0], "REPLACE", m[0].Addr(), m[3].Addr())
				waitRecords(t, m[:3], "-replacing")
				for _, i := range victims {
					m[i].Freeze()
				}
				time.Sleep(4 * time.Second) // longer than a command may take
			})
		})
	}
}

// holderSteps takes locks, and returns the commands that their holders and a rival keep sending.
func holderSteps(t *testing.T, p *harness.Proxy, key string) []step {
	t.Helper()
	const ttl = "60000"
	c := dial(t, p.Addr)
	expect(t, c, "+OK", acquire(key, "mine", ttl)...)
	expect(t, c, "$-1", "EVAL", holdHash, "1", key+":hash", ttl, "mine")
	return []step{
		{extend(key, "mine", ttl), ":1"},
		{[]string{"PEXPIRE", key, ttl}, ":1"},
		{[]string{"GET", key}, `"mine"`},
		{acquire(key, "rival", ttl), "$-1"},
		{[]string{"EVAL", holdHash, "1", key + ":hash", ttl, "mine"}, "$-1"},
	}
}
