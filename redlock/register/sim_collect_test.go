package register

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
)

// counterLife is Register.Life for values that consist of their TTL.
func counterLife(value []byte, age time.Duration) int64 {
	ttl, _ := strconv.ParseInt(string(value), 10, 64)
	return left(ttl, age)
}

// newCounterSim returns a simulation whose registers collect such values.
func newCounterSim(seed uint64, off rules.Off) *sim {
	s := newSim(seed, off)
	for _, r := range s.registers {
		r.Life = counterLife
	}
	return s
}

// setTTL writes a counter through random proxies until that is acknowledged.
func (s *sim) setTTL(name string, ttl int64, then func()) {
	s.registers[s.rand.IntN(len(s.registers))].Do(&Op{Group: []byte(name), Run: func([]byte, time.Duration) Result {
		return Result{Write: true, Value: strconv.AppendInt(nil, ttl, 10), Life: ttl, TTL: ttl}
	}, Done: func(_ Result, err error) {
		if err != nil {
			s.AfterFunc(s.between(1, 50), func() { s.setTTL(name, ttl, then) })
			return
		}
		then()
	}})
}

// checkCounter verifies later that a counter which got a TTL just now keeps it.
func (s *sim) checkCounter(name string, ttl int64, after time.Duration) {
	acknowledged := s.now
	s.AfterFunc(after, func() {
		s.registers[0].Do(&Op{Group: []byte(name), ReadOnly: true, Run: func(value []byte, age time.Duration) Result {
			return Result{Reply: counterLife(value, age)}
		}, Done: func(r Result, err error) {
			switch life, _ := r.Reply.(int64); {
			case err != nil:
			case life > ttl:
				s.fault("%s is back without its TTL", name)
			case life == 0 && left(ttl, s.now-acknowledged+simTimeout) > 0:
				s.fault("%s is lost", name)
			}
		}})
	})
}

// useCounter is INCR, EXPIRE, and sometimes a later PERSIST that races with the collection.
func (s *sim) useCounter(name string, persist bool) {
	ttl := []int64{100, 5000, 40_000}[s.rand.IntN(3)]
	check := func() {
		for range 3 {
			s.checkCounter(name, ttl, s.between(0, 60_000))
		}
	}
	expire := func() {
		s.setTTL(name, ttl, func() {
			if !persist {
				check()
				return
			}
			ttl = redlock.Forever
			s.AfterFunc(s.between(0, 200), func() { s.setTTL(name, ttl, check) })
		})
	}
	s.setTTL(name, redlock.Forever, func() { s.AfterFunc(s.between(0, 500), expire) })
}

// stored returns the names of a master's records that have not expired.
func (m *master) stored() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.records)), func(name string) bool { return m.records[name].expiry < m.s.now })
}

// scrub heals the records that linger or differ, like the scrub of package masters.
func (s *sim) scrub() {
	for _, m := range s.masters {
		for _, name := range m.stored() {
			e := m.records[name]
			differs := func(o *master) bool { return o.records[name] == nil || o.records[name].Accepted != e.Accepted }
			if r := s.registers[0]; slices.ContainsFunc(s.masters, differs) || r.Lingers(&e.Record, (e.expiry-s.now).Milliseconds()) {
				r.Heal([]byte(name))
			}
		}
	}
}

// simulateCollection has one master miss EXPIREs for longer than a shortened record lives,
// while the proxies lose their repair backlog.
func simulateCollection(seed uint64, off rules.Off) *sim {
	s := newCounterSim(seed, off)
	for i := range 8 {
		s.AfterFunc(s.between(0, 1000), func() { s.useCounter(fmt.Sprint(i), i < 2) })
	}
	s.AfterFunc(s.between(0, 2000), func() { s.masters[0].cutOff = s.now + s.between(0, 40_000) })
	s.AfterFunc(s.between(0, 4000), func() {
		for _, r := range s.registers {
			clear(r.debts.of)
		}
	})
	s.AfterFunc(s.between(0, 60_000), s.scrub)
	s.run(70 * time.Second)
	s.calm = true
	s.scrub()
	s.run(200 * time.Second)
	for _, m := range s.masters {
		if got := m.stored(); !slices.Equal(got, []string{"0", "1"}) {
			s.fault("%s stores %v, want the two persistent counters", m.name, got)
		}
	}
	return s
}

func TestSimulationOfCollection(t *testing.T) {
	for seed := range uint64(*schedules) {
		if s := simulateCollection(seed, rules.Off{}); len(s.faults) > 0 {
			t.Fatalf("seed %d: %v", seed, s.faults)
		}
	}
}

func TestSimulationCatchesCollectionWithoutAllMasters(t *testing.T) {
	for seed := range uint64(1000) {
		if s := simulateCollection(seed, rules.Off{All: true}); len(s.faults) > 0 {
			t.Logf("seed %d: %s", seed, s.faults[0])
			return
		}
	}
	t.Error("no schedule noticed")
}

func TestRecordIsCollectedOnceEveryMasterHasTheTTL(t *testing.T) {
	for _, outage := range []time.Duration{0, 5 * time.Minute} {
		s := newCounterSim(1, rules.Off{})
		s.calm = true
		s.setTTL("n", redlock.Forever, func() {})
		s.run(time.Second)
		s.masters[0].cutOff = s.now + outage
		s.setTTL("n", 1000, func() {})
		s.run(s.now + outage)
		if life := s.masters[1].records["n"].expiry - s.now; life < time.Hour {
			t.Errorf("outage of %v: the record was shortened to %v while a master had the old value", outage, life)
		}
		s.run(s.now + 30*time.Second)
		for _, m := range s.masters {
			if len(m.stored()) > 0 {
				t.Errorf("outage of %v: %s keeps the record", outage, m.name)
			}
		}
	}
}

func TestDroppedRepairsAreCounted(t *testing.T) {
	s := newSim(1, rules.Off{})
	s.calm, s.registers, s.masters[0].cutOff = true, s.registers[:1], time.Hour
	r := s.registers[0]
	for i := range maxDebts {
		r.debts.of[strconv.Itoa(i)] = &debt{missed: 1}
	}
	s.setTTL("n", redlock.Forever, func() {})
	s.run(simTimeout / 2)
	if got := r.quorum.Stats.NotOwed.Load(); got != 1 {
		t.Errorf("%d dropped repairs were counted, want 1", got)
	}
}
