package e2e

import (
	"fmt"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

func TestRollingRestartTurnsConsensusKeysOnAndOff(t *testing.T) {
	tier.Set(t, tier.Stress)
	rollConsensusKeys(t, binary)
}

func TestConsensusKeysRollBackToTheLastRelease(t *testing.T) {
	tier.Set(t, tier.Slow)
	old := releasedBinary(t, harness.LastRelease)
	t.Run("default server", func(t *testing.T) { rollConsensusKeys(t, old) })
	t.Run("Redis 8", func(t *testing.T) {
		useServerFrom(t, "TEST_REDIS8_SERVER")
		rollConsensusKeys(t, old)
	})
}

// rollConsensusKeys replaces the proxies of a program by ones with the flag, and then goes back.
// Each proxy on the way grants two locks, which all later proxies must serve.
func rollConsensusKeys(t *testing.T, program string) {
	const ttl = "600000"
	f, fences := startFleet(t, program), map[string]string{}
	check := func(p *harness.Proxy) {
		c := dial(t, p.Addr)
		for key, fence := range fences {
			expect(t, c, "$-1", acquire(key, "rival", ttl)...)
			expect(t, c, ":1", extend(key, "mine", ttl)...)
			expect(t, c, fence, "REDLOCK", "FENCE", key, "mine")
		}
		for _, prefix := range []string{"leader:", "{tag}:leader:"} {
			key := fmt.Sprint(prefix, len(fences))
			fences[key] = on(t, c, "REDLOCK", "LOCK", key, "mine", ttl)
		}
	}
	roll := func(program string, flags []string, storedAs string) {
		f.flags = flags
		f.roll(t, program, check)
		expect(t, dial(t, f.proxies[0].Addr), "+OK", acquire("new"+storedAs, "mine", ttl)...)
		awaitStoredAs(t, f.masters, "new"+storedAs, storedAs)
	}
	f.underLoad(t, func() {
		check(f.proxies[0])
		roll(binary, harness.ConsensusFlags(), storedInRegister)
		roll(program, nil, storedByRedlock)
	})
	a, b := dial(t, f.proxies[0].Addr), dial(t, f.proxies[1].Addr)
	for key, fence := range fences {
		expect(t, a, ":1", release(key, "mine")...)
		if next := on(t, b, "REDLOCK", "LOCK", key, "next", ttl); positiveReply(t, next) <= positiveReply(t, fence) {
			t.Errorf("%s: got fencing token %s after %s", key, next, fence)
		}
	}
}

func TestConsensusKeysMoveUnderLoad(t *testing.T) {
	tier.Set(t, tier.Slow)
	moveLocksUnderLoad(t, harness.ConsensusFlags()...)
}

func TestConsensusKeysAreCarried(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	a, b := startConsensusPair(t, m, dataBackendFlags(backend)...)
	eventually(t, soon, func() error { return moved(t, a.Addr, "DATA") })
	c := dial(t, b.Addr)
	expect(t, c, "+OK", acquire("lock:held", "mine", "600000")...)
	for _, step := range []struct{ to, onBackend string }{{"MASTERS", ":0"}, {"DATA", ":1"}} {
		awaitReplyParts(t, a, "REDLOCK MOVE "+step.to, "Locks are on ")
		if got := do(t, backend.Addr(), "EXISTS", "lock:held"); got != step.onBackend {
			t.Errorf("EXISTS on the backend after MOVE %s: got %s, want %s", step.to, got, step.onBackend)
		}
		expect(t, c, "$-1", acquire("lock:held", "rival", lockTTL)...)
		expect(t, c, ":1", extend("lock:held", "mine", "600000")...)
	}
	expect(t, c, ":1", release("lock:held", "mine")...)
	for _, p := range []*harness.Proxy{a, b} {
		if info := do(t, p.Addr, "INFO", "redlock"); strings.Contains(info, "consensus_keys=") {
			t.Errorf("the migration has stored a Redlock copy: %s", info)
		}
	}
}
