package e2e

import (
	"fmt"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/tier"
)

// refuses expects that a move to the masters fails its check.
func (s *carrySite) refuses(parts ...string) {
	s.t.Helper()
	s.refusesTo("MASTERS", parts...)
}

func (s *carrySite) refusesTo(to string, parts ...string) {
	s.t.Helper()
	reply := s.move(to)
	for _, part := range append(parts, "nothing has moved") {
		if !strings.Contains(reply, part) {
			s.t.Fatalf("got %s, want an error with %q", reply, part)
		}
	}
}

func TestCarryNeedsMemoryOnEveryMaster(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	s := startCarrySite(t, m.addrs(), 300)
	for _, full := range m { // no periodic inspection sees each change in time
		do(t, full.Addr(), "CONFIG", "SET", "maxmemory", fmt.Sprint(usedMemory(t, full)+3<<20))
		s.refuses("Raise maxmemory by ", " MiB on "+full.Addr()+"; or append FORCE")
		do(t, full.Addr(), "CONFIG", "SET", "maxmemory", "64mb")
	}
	s.checkIdleKeys()
	do(t, m[0].Addr(), "CONFIG", "SET", "maxmemory", fmt.Sprint(usedMemory(t, m[0])+3<<20))
	expectPart(t, s.move("MASTERS", "FORCE"), "Overridden by FORCE: the keys need up to")
}

func TestSilentProxyStopsOnlyAMoveToTheMastersDespiteForce(t *testing.T) {
	tier.Set(t, tier.Carry)
	s := startCarrySite(t, startMasters(t, 3).addrs(), 1)
	s.carry("MASTERS")
	if !s.b.FreezeIdle() {
		t.Fatal("the proxy is never idle")
	}
	s.refusesTo("DATA", "a proxy does not answer", "FORCE")
	expectPart(t, s.move("DATA", "FORCE"), "Overridden by FORCE: a proxy does not answer")
	expectPart(t, s.move("MASTERS", "FORCE"), "nothing has moved: a proxy does not answer. Wait for it, or stop it")
	s.checkIdleKeys()
}

func TestForceDoesNotOverrideACutOffProxyWithOtherPatterns(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	p := startWithPatterns(t, m, backend, "lock:*,job:*")
	noError(t, moved(t, p.Addr, "DATA"))
	relays, addrs := relayed(t, m)
	cutOff := startUnreadyProxy(t, addrs, "--data", backend.Addr(), "--lock-keys", "lock:*")
	noError(t, cutOff.WaitReady(soon))
	eventually(t, soon, func() error {
		clients := do(t, backend.Addr(), "CLIENT", "LIST")
		return errorUnless(strings.Count(clients, "name=redlock-proxy:") == 2, clients)
	})
	for _, relay := range relays {
		relay.Close()
	}
	for range 2 { // the first attempt may still remember that proxy's answers
		expectPart(t, do(t, p.Addr, "REDLOCK", "MOVE", "MASTERS", "FORCE"), "-ERR")
	}
	wantMoveRefused(t, p, "MASTERS", "different --lock-keys")
	cutOff.Kill()
	eventually(t, soon, func() error { return moved(t, p.Addr, "MASTERS") })
}

func TestCarryKnowsThePrefixesOfOtherProxies(t *testing.T) {
	t.Parallel()
	const script = "return redis.call('exists', ARGV[1] .. tostring(7))"
	s := startCarrySite(t, startMasters(t, 3).addrs(), 1001)
	c := dial(t, s.b.Addr)
	expect(t, c, "+OK", "MULTI") // outside a transaction, the script would not wait
	expect(t, c, "+QUEUED", "EVAL", script, "1", "lock:a", "lock:idle:")
	for i := range 511 { // they make the largest message between proxies
		expect(t, c, "+QUEUED", "EVAL", script, "1", "lock:a", fmt.Sprint("lock:", i, strings.Repeat("\xff", 200)))
	}
	s.refuses(`1001 keys that match "lock:idle:*"`, "FORCE")
}
