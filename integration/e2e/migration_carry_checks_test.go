package e2e

import (
	"fmt"
	"strings"
	"testing"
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
	awaitTextInReply(t, s.a.Addr, "Locks are on", "REDLOCK", "MOVE", "MASTERS", "CARRY", "FORCE")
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
