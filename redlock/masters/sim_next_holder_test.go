package masters

import (
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/resp/keyspace"
)

// holderWaitsForRivals has a holder's command wait in the register for nine seconds. One long hold
// stands for the rivals. Then the other proxy goes first, and sets the key to next if it is free.
func holderWaitsForRivals(ttl int64, command redlock.Swap, next, want string) keyspaceSchedule {
	const rivals = 9000
	return func(seed uint64, off rules.Off) *sim {
		command := command // schedules can run in parallel
		s := newKeyspaceSim(seed, simConfig{masters: 3, calm: true, off: off, skip: skips{scrub: true}})
		s.healthyFrom = millis(rivals) + 2*time.Second
		s.begin(func(e *episode) {
			lock := lockSwap(e.key, "1")
			lock.Absent.TTL = ttl
			e.on(1).mustApply(0, lock)
			e.at(20, func() { e.script([]string{"STRLEN " + e.key}, func([]keyspace.Reply, bool) {}) })
			e.at(100, func() {
				for _, m := range e.masters {
					record := m.store.entries[replica.GroupOf(e.key)].record
					record.Held = m.micros() + millis(rivals).Microseconds()
					record.Promised.Proxy = 1
				}
				command.Key = []byte(e.key)
				e.on(0).swap("command", command, func(out redlock.Outcome, _ bool) {
					if own := ttl > rivals; out.Applied != own {
						e.fault("the command was applied: %v, want %v", out.Applied, own)
					}
					if next != "1" && out.Err != nil {
						e.fault("the command failed although no other lock has its token: %v", out.Err)
					}
				})
			})
			e.at(rivals, func() { e.isolate(0, 600) })
			e.at(rivals+150, func() { e.on(1).swap("acquire", lockSwap(e.key, next), func(redlock.Outcome, bool) {}) })
			e.verify = func() { e.want(want) }
		})
		return s.finish(millis(rivals) + 3*time.Second)
	}
}

func TestSimulatedWaitingReleaseSparesTheNextHolder(t *testing.T) {
	remove, extend := redlock.Leaf{Effect: redlock.Delete}, redlock.Leaf{Effect: redlock.Expire, TTL: 40_000}
	for name, tt := range map[string]struct {
		command redlock.Swap
		leaves  string // of its own lock
	}{
		"release": {redlock.Swap{Token: []byte("1"), HasToken: true, Mine: remove}, ""},
		"DEL":     {redlock.Swap{Other: remove, Wrong: remove}, ""},
		"extend":  {redlock.Swap{Token: []byte("1"), HasToken: true, Mine: extend}, "1"},
	} {
		t.Run(name+"/next holder", func(t *testing.T) {
			run := holderWaitsForRivals(8000, tt.command, "1", "1")
			checkSeeds(t, 2, run)
			wantViolation(t, run(1, rules.Off{NextHolder: true}), "the command was applied: true")
		})
		t.Run(name+"/own lock", func(t *testing.T) { checkSeeds(t, 2, holderWaitsForRivals(30_000, tt.command, "2", tt.leaves)) })
	}
}

// An extend that has waited for longer than its TTL needs an error only if it would change a lock.
func TestSimulatedOverdueExtend(t *testing.T) {
	extend := redlock.Swap{Token: []byte("1"), HasToken: true, Mine: redlock.Leaf{Effect: redlock.Expire, TTL: 8000}}
	t.Run("another token", func(t *testing.T) { checkSeeds(t, 2, holderWaitsForRivals(8000, extend, "2", "2")) })
	t.Run("the same token", func(t *testing.T) {
		// Handover.Stale suffices here, so the rule on the lock's age is off.
		checkSeeds(t, 2, func(seed uint64, _ rules.Off) *sim {
			return holderWaitsForRivals(8000, extend, "1", "1")(seed, rules.Off{NextHolder: true})
		})
	})
}
