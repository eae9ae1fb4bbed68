package e2e

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// absences are ways in which a master misses what others are told.
var absences = []fault{
	{"stopped", (*harness.Redis).Freeze, func(_ *testing.T, r *harness.Redis) { r.Thaw() }},
	{"killed, and empty afterwards", (*harness.Redis).Kill, func(t *testing.T, r *harness.Redis) {
		if err := r.Start(); err != nil {
			t.Fatal(err)
		}
	}},
}

// TestWhatAMasterMissedItGetsBack: a thousand locks are taken while one master is
// away. Soon after its return it has them all, so that another may fail: their holders
// can extend every one. It makes no difference whether the proxy lives that took them.
func TestWhatAMasterMissedItGetsBack(t *testing.T) {
	tier.Set(t, tier.Stress)
	for _, absence := range absences {
		for _, killed := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, proxy killed: %v", absence.name, killed), func(t *testing.T) {
				t.Parallel()
				missAndGetBack(t, absence, killed)
			})
		}
	}
}

func missAndGetBack(t *testing.T, absence fault, killed bool) {
	const locks = 1000
	m := startMasters(t, 3)
	p, taker := startProxy(t, m), startProxy(t, m)
	absence.hit(m[2])
	waitVotes(t, taker, m[2].Addr(), 0, soon) // nothing waits for its return
	takeMany(t, taker.Addr, locks)
	if killed {
		taker.Kill()
	}
	absence.end(t, m[2])
	waitVotes(t, p, m[2].Addr(), 1, soon)
	waitOnAll(t, m, locks)
	m[0].Freeze()
	extendMany(t, p.Addr, locks, "1800000") // longer than every TTL of takeMany
	m[0].Thaw()
	waitOnAll(t, m, locks)
}

// A shortening that a stalled master misses can move the lock into the register. The lock must then
// keep its holder and its new TTL when another master fails.
func TestLocksShortenedDuringAStallSurviveAnotherFailure(t *testing.T) {
	tier.Set(t, tier.Stress)
	const locks = 1000
	m := startMasters(t, 3)
	p, other := startProxy(t, m), startProxy(t, m)
	takeMany(t, p.Addr, locks)
	waitOnAll(t, m, locks)
	m[0].Freeze()
	extendMany(t, p.Addr, locks, "60000")
	m[0].Thaw()
	waitVotes(t, other, m[0].Addr(), 1, soon)
	direct := dialDB(t, m[0], 0)
	defer direct.Close()
	checks := make([][]string, locks)
	for i := range checks {
		checks[i] = []string{"EVAL", hasShortened, "1", lockName(i), lockToken(i)}
	}
	eventually(t, soon, func() error {
		for i, got := range all(t, direct, checks) {
			if got != ":1" {
				return fmt.Errorf("the stalled master lacks the shortened lock %d: %s", i, got)
			}
		}
		return nil
	})
	m[1].Kill()
	c := dial(t, other.Addr)
	for i := range locks {
		expect(t, c, strconv.Quote(lockToken(i)), "GET", lockName(i))
		expect(t, c, ":1", "PEXPIRE", lockName(i), "70000", "GT")
	}
}

// hasShortened reports whether a master has a token in an accepted record, or in a string with a short TTL.
const hasShortened = `
if redis.call('TYPE', KEYS[1]).ok == 'hash' then
  return string.find(redis.call('HGET', KEYS[1], 'value') or '', ARGV[1], 1, true) ~= nil
end
return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('PTTL', KEYS[1]) < 70000`

// waitOnAll waits until every master holds the locks of takeMany.
func waitOnAll(t *testing.T, m masters, n int) {
	t.Helper()
	eventually(t, soon, func() error {
		for _, r := range m {
			held := 0
			for i, c := range copiesOf(t, r, n) {
				if c.value == strconv.Quote(lockToken(i)) {
					held++
				}
			}
			if held < n {
				return fmt.Errorf("master %s holds %d of %d locks", r.Addr(), held, n)
			}
		}
		return nil
	})
}

// extendMany extends the locks of takeMany in one pipeline.
func extendMany(t *testing.T, addr string, n int, ttl string) {
	t.Helper()
	commands := make([][]string, n)
	for i := range commands {
		commands[i] = extend(lockName(i), lockToken(i), ttl)
	}
	for i, got := range all(t, dial(t, addr), commands) {
		if got != ":1" {
			t.Fatalf("lock %d could not be extended: %s", i, got)
		}
	}
}

// TestEachMasterIsAwayOnceUnderLoad: one after the other hangs, or is cut off, each when
// the one before has got back what it missed. Nobody is answered an error, and no lock is
// lost or has two holders.
func TestEachMasterIsAwayOnceUnderLoad(t *testing.T) {
	tier.Set(t, tier.Slow)
	for name, away := range map[string]func(*harness.Redis, *harness.Relay, bool){
		"stopped": func(r *harness.Redis, _ *harness.Relay, away bool) {
			if away {
				r.Freeze()
			} else {
				r.Thaw()
			}
		},
		"cut off": func(_ *harness.Redis, relay *harness.Relay, away bool) { relay.Lose(away) },
	} {
		t.Run(name, func(t *testing.T) {
			m := startMasters(t, 3)
			relays, addrs := relayed(t, m)
			p := startProxyOn(t, addrs)
			c := dial(t, p.Addr)
			expect(t, c, "+OK", acquire("untouched", "mine", lockTTL)...)
			kept := keep(t, 20, dial(t, p.Addr).Do)
			load := startLoad(t, p.Addr, 4, nothingElse)
			rivals := startRivalry(t, &addressBook{addrs: []string{p.Addr}})
			for i := range m {
				away(m[i], relays[i], true)
				waitVotes(t, p, addrs[i], 0, soon)
				away(m[i], relays[i], false)
				waitVotes(t, p, addrs[i], 1, soon)
				eventually(t, time.Minute, func() error {
					if n := series(t, p, fmt.Sprintf("master_owed{master=%q}", addrs[i])); n > 0 {
						return fmt.Errorf("it is owed %v keys", n)
					}
					return nil
				})
			}
			load.finish(t)
			rivals.finish(t)
			kept.finish(t, c)
			expect(t, c, ":1", release("untouched", "mine")...)
			m.waitReleased(t, p)
		})
	}
}

// TestLeftoversGoAway: what nobody holds is on no master for long, whoever left it
// there.
func TestLeftoversGoAway(t *testing.T) {
	t.Run("of proxies that died", func(t *testing.T) {
		t.Parallel()
		m := startMasters(t, 3)
		startProxy(t, m)
		for i, r := range m { // three attempts that nobody has won, and one that had just begun
			plantLeftover(t, r, "split", fmt.Sprint("token-", i))
		}
		plantLeftover(t, m[1], "begun", "token")
		m.waitEmpty(t, soon)
	})
	t.Run("of a release that a master missed", func(t *testing.T) {
		t.Parallel()
		const locks = 100
		m := startMasters(t, 3)
		p, releaser := startProxy(t, m), startProxy(t, m)
		takeMany(t, p.Addr, locks)
		waitOnAll(t, m, locks)
		m[2].Freeze()
		for i := range locks {
			expect(t, dial(t, releaser.Addr), ":1", release(lockName(i), lockToken(i))...)
		}
		releaser.Kill()
		m[2].Thaw()
		m.waitEmpty(t, soon)
	})
}
