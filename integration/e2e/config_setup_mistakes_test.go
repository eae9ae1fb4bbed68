package e2e

import (
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

func TestTLSToAPlaintextServerIsNamed(t *testing.T) {
	t.Parallel()
	for name, settings := range map[string][]string{"open": nil, "with a password": {"--requirepass", "secret"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			master, backend := startRedis(t, settings...), startRedis(t, settings...)
			p := startUnreadyProxy(t, []string{"rediss://" + master.Addr()})
			awaitFinding(t, p, wantedFinding{"quorum", "outage", master.Addr() + " cannot be used (the port does not use TLS)", "use redis:// instead of rediss://"})
			expectNoAdvice(t, p, "firewall")
			q := startUnreadyProxy(t, startMasters(t, 1).addrs(), "--data", "rediss://"+backend.Addr(), "--lock-keys", "lock:*")
			driveUntilStatus(t, q, func() {}, "the port does not use TLS")
		})
	}
}

func TestWrongQuorumNameIsNamed(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	named := startProxy(t, m, "--quorum-name", "billing")
	expect(t, dial(t, named.Addr), "+OK", acquire("held", "mine", lockTTL)...)
	p := startUnreadyProxy(t, m.addrs())
	const problem = `belongs to the quorum "billing", but --quorum-name is "redlock"`
	driveUntilStatus(t, p, func() {}, "No locks yet: "+m[0].Addr()+" "+problem, "Correct --quorum-name")
	says(t, p, "level=ERROR", "billing", "Correct --quorum-name")
	expectNoAdvice(t, p, "ADMIT")
	expectPart(t, do(t, p.Addr, acquire("other", "mine", lockTTL)...), problem)

	if got := do(t, p.Addr, "REDLOCK", "ADMIT", "ALL"); !strings.HasPrefix(got, "-") || !strings.Contains(got, problem) {
		t.Errorf("REDLOCK ADMIT ALL: got %s, want a refusal", got)
	}
	waitReply(t, m, ":0", "EXISTS", bookkeepingPrefix+"record")

	named.Kill()
	waitReply(t, m, "+OK", "FLUSHALL")
	driveUntilStatus(t, p, func() {}, "3 of 3 masters vote")
}

// The masters were still empty when the proxy with the wrong name connected.
func TestWrongQuorumNameIsNamedAfterALostRace(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	relays, addrs := relayed(t, m)
	relays[2].Retarget(startRedis(t, "--requirepass", "secret").Addr())
	p := startUnreadyProxy(t, addrs)
	waitPart(t, p.Addr, "password required", "REDLOCK", "STATUS")
	startProxy(t, masters{m[0], m[1], startRedis(t)}, "--quorum-name", "billing")
	relays[2].Retarget(m[2].Addr())
	driveUntilStatus(t, p, func() {}, `belongs to the quorum "billing"`)
	expectNoAdvice(t, p, "ADMIT")
}

func TestProxyListedAsAMasterIsNamed(t *testing.T) {
	t.Parallel()
	other := startProxy(t, startMasters(t, 1))
	p := startUnreadyProxy(t, append(startMasters(t, 2).addrs(), other.Addr))
	const problem = " cannot be used (it is a redlock-proxy, not a Redis server: list the masters themselves)"
	driveUntilStatus(t, p, func() {}, other.Addr+problem, "correct --masters")
	says(t, p, "level=ERROR", problem)
}

// expectNoAdvice checks that neither status nor the log has ever given some advice.
func expectNoAdvice(t *testing.T, p *harness.Proxy, advice string) {
	t.Helper()
	if all := do(t, p.Addr, "REDLOCK", "STATUS") + p.Log(); strings.Contains(all, advice) {
		t.Errorf("got the advice %q in %s", advice, all)
	}
}
