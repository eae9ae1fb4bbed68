package masters

import (
	"testing"
	"time"

	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/redlock/register/acceptor"
	"redlock-proxy/resp/keyspace"
)

// outbidOnBareMajority runs a script on a string that only m0 and m1 hold, so its adoption needs the
// promises of both. On slow disks, rivals can win m0 many times in a row. One long hold stands for them.
func outbidOnBareMajority(commands func(key string) []string) keyspaceSchedule {
	const rivals = 9 * time.Second
	return func(seed uint64, off rules.Off) *sim {
		s := newKeyspaceSim(seed, simConfig{masters: 3, calm: true, off: off, skip: skips{scrub: true}})
		s.slow.strict = true
		s.begin(func(e *episode) {
			e.freezeOn(2)
			e.on(0).mustApply(0, lockSwap(e.key, "100"))
			e.at(1, func() {
				e.promiseToRival(e.masters[0], rivals)
				e.slow.disks = map[*simMaster]*simDisk{}
				for _, m := range e.masters {
					e.slow.disks[m] = &simDisk{least: slowestWrite, most: slowestWrite}
				}
				e.on(1).script(commands(e.key), func([]keyspace.Reply, bool) { e.slow.disks = nil })
			})
			e.verify = func() { e.want("101") }
		})
		return s.finish(2 * rivals)
	}
}

// promiseToRival makes a master refuse every proxy's Prepares of the episode's group for a time.
func (e *episode) promiseToRival(m *simMaster, hold time.Duration) {
	group := replica.GroupOf(e.key)
	held := m.store.entries[group]
	promise := &acceptor.Record{Promised: acceptor.Ballot{Time: m.micros(), Proxy: 1}, Held: m.micros() + hold.Microseconds()}
	m.store.put(m.wall(), []byte(group), held.withRecord(m.wall(), promise, 2*hold.Milliseconds(), false))
}

func TestSimulatedAdoptionOutwaitsRivals(t *testing.T) {
	for name, commands := range map[string]func(key string) []string{
		"one group":   func(key string) []string { return []string{"INCR " + key} },
		"transaction": func(key string) []string { return []string{"INCR " + key, "INCR z"} },
	} {
		t.Run(name, func(t *testing.T) {
			run := outbidOnBareMajority(commands)
			checkSeeds(t, 2, run)
			wantViolation(t, run(1, rules.Off{Outbid: true}), "too few masters show the key's lock")
		})
	}
}
