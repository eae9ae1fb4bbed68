package e2e

import (
	"fmt"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

func TestReleasesBesideTheLastRelease(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	proxies := []*harness.Proxy{startReady(t, releasedBinary(t, harness.LastRelease), m), startReady(t, binary, m)}
	conns := []*harness.Conn{dial(t, proxies[0].Addr), dial(t, proxies[1].Addr)}
	redeemEach := func(alive masters) {
		for name, r := range redemptions {
			for i := range 4 {
				issuer, first := conns[i/2], i%2
				command := r.command(r.issue(t, issuer, alive, name)) // the next holder must not meet these traces
				expect(t, conns[first], fmt.Sprint(":", r.wins), command...)
				alive.waitEmpty(t, soon)
				expect(t, conns[1-first], ":0", command...)
			}
		}
	}
	redeemEach(m)
	killAndAwait(t, m[2], proxies...)
	redeemEach(m[:2])
}

func TestRollbackIgnoresTraces(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	p := startReady(t, binary, m)
	expect(t, dial(t, p.Addr), "+OK", acquire("held", "mine", tenMinutes)...)
	leaveLastingTrace(t, p, m)
	p.Kill()

	noError(t, m[2].Start())
	old := startReady(t, releasedBinary(t, harness.LastRelease), m) // it resyncs the empty master
	c := dial(t, old.Addr)
	waitReply(t, m, `"mine"`, "GET", "held")
	expect(t, c, `["held"]`, "KEYS", "*")
	expect(t, c, ":1", "DBSIZE")
	expect(t, c, "+OK", acquire("released", "mine", tenMinutes)...)
	for _, key := range []string{"released", "held"} {
		expect(t, c, ":1", release(key, "mine")...)
	}
	m.waitEmpty(t, soon)
	eventually(t, soon, func() error {
		summary := summaryOf(t, old)
		return errorUnless(!strings.Contains(summary, "Another program") && strings.Contains(do(t, old.Addr, "INFO", "redlock"), `ok_to_stop:1\r`), summary)
	})
	awaitLastingTraces(t, m[0], map[string]int{"long": 1}, "after the rollback")
}
