package register

import (
	"flag"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/timing"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/register/acceptor"
)

var (
	schedules = flag.Int("sim.schedules", 100, "number of random schedules")
	simSeed   = flag.Uint64("sim.seed", 0, "run only this schedule, and print it")
	simFirst  = flag.Uint64("sim.first", 1, "number of the first schedule")
)

// TestSimulation has clients count and lock over masters that are late, stand still and
// lose answers: no number is given twice, none is lost, and nobody holds a lock that
// another one holds.
func TestSimulation(t *testing.T) {
	if *simSeed != 0 {
		s := simulate(*simSeed, rules.Off{}, true)
		t.Log(strings.Join(s.log, "\n"))
		for _, f := range s.faults {
			t.Error(f)
		}
		return
	}
	total := make(map[string]uint64)
	for seed := *simFirst; seed < *simFirst+uint64(*schedules); seed++ {
		s := simulate(seed, rules.Off{}, false)
		for _, f := range s.faults {
			t.Errorf("seed %d: %s\nreplay: go test ./redlock/register -v -run '^TestSimulation$' -sim.seed=%[1]d", seed, f)
		}
		for what, n := range s.stats {
			total[what] += n
		}
		if t.Failed() {
			break
		}
	}
	t.Log(total)
	for what, n := range total {
		if n == 0 {
			t.Errorf("too few %s to test anything", what)
		}
	}
}

// TestOldValueIsNotBack has a master miss that a value has gone, and come back when the
// others have nothing left that says so.
func TestOldValueIsNotBack(t *testing.T) {
	s := newSim(1, rules.Off{Heal: true})
	s.calm = true
	do := func(r Result) (before string) {
		s.registers[0].Do(&Op{Group: []byte("key"), Run: func(value []byte, age time.Duration) Result {
			before = string(value)
			return r
		}, Done: func(_ Result, err error) {
			if err != nil {
				t.Error(err)
			}
		}})
		s.run(s.now + time.Second)
		return before
	}
	const hour = 3_600_000
	do(Result{Write: true, Value: []byte("old"), Life: hour, TTL: hour})
	last := s.masters[len(s.masters)-1]
	last.stopped = s.now + 10*time.Second
	do(Result{Write: true})
	for at := time.Minute; at < time.Hour; at += 10 * time.Minute {
		s.run(at)
		s.masters[0].stopped = s.now + 500*time.Millisecond // so its answer is not among the first
		if got := do(Result{}); got != "" {
			t.Fatalf("%q is back after %v", got, at)
		}
	}
}

// TestWhoWaitsForItsTurnIsServed has more callers at once than can be served in an op timeout.
func TestWhoWaitsForItsTurnIsServed(t *testing.T) {
	s := newSim(1, rules.Off{})
	s.calm, s.way = true, 15*time.Millisecond
	served := 0
	for range 4 * mostOps {
		s.registers[0].Do(&Op{Group: []byte("key"), Run: func([]byte, time.Duration) Result {
			return Result{Write: true, Value: []byte("x"), Life: redlock.Forever, TTL: redlock.Forever}
		}, Done: func(_ Result, err error) {
			if served++; err != nil {
				t.Fatalf("caller %d after %v: %v", served, s.now, err)
			}
		}})
	}
	s.run(time.Second)
	if served != 4*mostOps {
		t.Errorf("%d callers were served, want %d", served, 4*mostOps)
	}
}

// TestProxyWhoseClockIsBehindIsServed has another one change the same value all the time,
// whose ballots are higher therefore.
func TestProxyWhoseClockIsBehindIsServed(t *testing.T) {
	s := newDuel()
	s.registers[1].Wall = func() int64 { return 1e15 + (s.now - time.Second).Microseconds() }
	if served := s.duel(t); served[1] < served[0]/4 {
		t.Errorf("the proxies had %v turns", served)
	}
}

// TestProxiesFarFromMastersAreServed has each of two take longer for a round than a promise is
// held for at least.
func TestProxiesFarFromMastersAreServed(t *testing.T) {
	s := newDuel()
	s.way = 15 * time.Millisecond
	if served := s.duel(t); min(served[0], served[1]) < 10 {
		t.Errorf("the proxies had %v turns", served)
	}
}

// newDuel returns a simulation with two proxies.
func newDuel() *sim {
	s := newSim(1, rules.Off{})
	for len(s.registers) < 2 {
		s = newSim(s.rand.Uint64(), rules.Off{})
	}
	s.calm = true
	return s
}

// duel has both proxies change the same value all the time, and returns how often they did.
func (s *sim) duel(t *testing.T) (served [2]int) {
	var change func(proxy int)
	change = func(proxy int) {
		s.registers[proxy].Do(&Op{Group: []byte("key"), Run: func([]byte, time.Duration) Result {
			return Result{Write: true, Value: []byte("x"), Life: redlock.Forever, TTL: redlock.Forever}
		}, Done: func(_ Result, err error) {
			if err != nil {
				t.Errorf("proxy %d at %v: %v", proxy, s.now, err)
			}
			served[proxy]++
			s.AfterFunc(s.between(0, 0.3), func() { change(proxy) })
		}})
	}
	change(0)
	change(1)
	s.run(time.Second)
	return served
}

// TestWhatWasPromisedAheadIsNoAnswer has another proxy change a value between two operations
// of one that was the last to change it.
func TestWhatWasPromisedAheadIsNoAnswer(t *testing.T) {
	s := newSim(1, rules.Off{})
	for len(s.registers) < 2 {
		s = newSim(s.rand.Uint64(), rules.Off{})
	}
	s.calm = true
	var rounds []uint64
	do := func(proxy int, write string) (before string) {
		r := s.registers[proxy]
		sent := r.Stats.Rounds.Load()
		r.Do(&Op{Group: []byte("key"), Run: func(value []byte, _ time.Duration) Result {
			before = string(value)
			return Result{Write: write != "", Value: []byte(write), Life: redlock.Forever, TTL: redlock.Forever}
		}, Done: func(_ Result, err error) {
			if err != nil {
				t.Error(err)
			}
		}})
		s.run(s.now + 10*time.Millisecond)
		rounds = append(rounds, r.Stats.Rounds.Load()-sent)
		return before
	}
	do(0, "a")
	do(0, "b")
	if do(1, "c"); do(0, "") != "c" {
		t.Error("the value of another proxy was not seen")
	}
	do(1, "d")
	do(0, "e")
	if do(1, "f") != "e" {
		t.Error("the value of another proxy was not seen where the next ballot was promised")
	}
	if want := []uint64{2, 1, 2, 1, 2, 2, 2}; !slices.Equal(rounds, want) {
		t.Errorf("the operations took %v rounds, want %v", rounds, want)
	}
}

// TestWhatWasPromisedAheadIsGoneWithItsRecord has a proxy go on that stood still, and its clock
// with it, while the value was deleted and the masters forgot about it.
func TestWhatWasPromisedAheadIsGoneWithItsRecord(t *testing.T) {
	s := newSim(1, rules.Off{})
	s.calm = true
	before := "none"
	add := func() {
		s.registers[0].Do(&Op{Group: []byte("key"), Run: func(value []byte, _ time.Duration) Result {
			before = string(value)
			return Result{Write: true, Value: append(value[:len(value):len(value)], 'x'), Life: redlock.Forever, TTL: redlock.Forever}
		}, Done: func(_ Result, err error) {
			if err != nil {
				t.Error(err)
			}
		}})
		s.run(s.now + 10*time.Millisecond)
	}
	add()
	for _, m := range s.masters {
		clear(m.records)
	}
	if add(); before != "" {
		t.Errorf("the value %q is back", before)
	}
}

// TestWhatIsNotDoneInTheEndIsNotDoneLater has an operation change a value that one master is
// slow to take, and leave it as it is when it is run again, since its time is over. Then that
// master stands still, perhaps until the others would have forgotten all about it.
func TestWhatIsNotDoneInTheEndIsNotDoneLater(t *testing.T) {
	for still, life := range map[time.Duration]int64{0: redlock.Forever, time.Minute: 3_600_000} {
		s := newSim(1, rules.Off{Heal: still > 0})
		for len(s.masters) != 3 {
			s = newSim(s.rand.Uint64(), s.off)
		}
		s.calm = true
		do := func(run func() Result) (before string) {
			s.registers[0].Do(&Op{Group: []byte("key"), Run: func(value []byte, _ time.Duration) Result {
				before = string(value)
				return run()
			}, Done: func(_ Result, err error) {
				if err != nil {
					t.Error(err)
				}
			}})
			s.run(s.now + 10*time.Millisecond)
			return before
		}
		do(func() Result { return Result{Write: true, Value: []byte("old"), Life: 1, TTL: redlock.Forever} })
		for _, m := range s.masters[:2] { // another proxy was promised something, and has left
			m.records["key"].Promised.Time++
			m.records["key"].Promised.Proxy++
		}
		slow, ran := s.masters[2], false
		slow.stopped = s.now + 5*time.Millisecond
		s.AfterFunc(5*time.Millisecond, func() { slow.stopped = s.now }) // it takes the change, and no more
		s.AfterFunc(5*time.Millisecond+1, func() { slow.stopped = s.now + still })
		do(func() Result {
			if ran {
				slow.stopped = s.now + max(still, 5*time.Millisecond)
				return Result{}
			}
			ran = true
			return Result{Write: true, Value: []byte("new"), Life: life, TTL: life}
		})
		s.run(s.now + still + 100*time.Millisecond)
		s.masters[0].stopped = s.now + 5*time.Millisecond
		if got := do(func() Result { return Result{} }); got != "old" {
			t.Errorf("with a master that stood still for %v the value is %q", still, got)
		}
	}
}

// TestRenewAfterAnotherChange has a result handed out late when the value was changed since.
func TestRenewAfterAnotherChange(t *testing.T) {
	s := newSim(1, rules.Off{})
	s.calm = true
	r := s.registers[0]
	var results []Result
	done := func(got Result, err error) {
		if results = append(results, got); err != nil {
			t.Error(err)
		}
	}
	for range 2 {
		r.Do(&Op{Group: []byte("key"), Run: func([]byte, time.Duration) Result {
			return Result{Write: true, Value: []byte("x"), Life: 1000, TTL: 1000}
		}, Done: done})
		s.run(s.now + 8*time.Millisecond)
	}
	r.Renew(&Op{Group: []byte("key"), Done: done}, results[0])
	if s.run(s.now + 20*time.Millisecond); len(results) != 3 || results[2].Until <= results[1].Until {
		t.Errorf("got %+v, want the first result with more time", results)
	}
}

// TestEmptyRecordsDoNotStay has a value go that could have lived for hours.
func TestEmptyRecordsDoNotStay(t *testing.T) {
	s := newSim(1, rules.Off{})
	s.calm = true
	const hours = 10_000_000
	for _, r := range []Result{{Write: true, Value: []byte("x"), Life: hours, TTL: hours}, {Write: true}} {
		s.registers[0].Do(&Op{Group: []byte("key"), Run: func([]byte, time.Duration) Result { return r }, Done: func(Result, error) {}})
		s.run(s.now + time.Second)
	}
	for _, m := range s.masters {
		if left := m.records["key"].expiry - s.now; left > time.Minute {
			t.Errorf("%s keeps the record for %v", m.name, left)
		}
	}
}

// TestWhatIsHealedDoesNotLinger: with a long op timeout a record lives for more than a minute
// each time that it is accepted. Would that count as too long it was healed for ever.
func TestWhatIsHealedDoesNotLinger(t *testing.T) {
	r := newSim(1, rules.Off{}).registers[0]
	gone := &acceptor.Record{Accepted: acceptor.Ballot{Time: 1}, Value: (&header{}).store(nil)}
	for _, r.OpTimeout = range []time.Duration{200 * time.Millisecond, 10 * time.Second} {
		r.times = timing.For(r.OpTimeout)
		if r.Lingers(gone, r.lifeOf(0)) || !r.Lingers(gone, redlock.Forever) {
			t.Errorf("op timeout %v: lingers %v, and for ever %v", r.OpTimeout, r.Lingers(gone, r.lifeOf(0)), r.Lingers(gone, redlock.Forever))
		}
	}
}

// TestWhatIsOwedIsNotHealedTwice: a master with full memory takes no new record, and is asked
// less and less often.
func TestWhatIsOwedIsNotHealedTwice(t *testing.T) {
	s := newSim(1, rules.Off{})
	s.calm = true
	s.masters[0].stopped = 2 * simTimeout // then it answers that it is too late
	r := s.registers[0]
	r.Do(&Op{Group: []byte("owed"), Run: func([]byte, time.Duration) Result {
		return Result{Write: true, Value: []byte("x"), Life: redlock.Forever, TTL: redlock.Forever}
	}, Done: func(Result, error) {}})
	s.run(2*simTimeout + 5*time.Millisecond)
	for group, want := range map[string]uint64{"owed": 0, "other": 1} {
		before := r.Stats.Rounds.Load()
		if r.Heal([]byte(group)); r.Stats.Rounds.Load()-before != want {
			t.Errorf("%s: %d rounds, want %d", group, r.Stats.Rounds.Load()-before, want)
		}
	}
}

// TestSimulationCatches switches off one rule at a time.
func TestSimulationCatches(t *testing.T) {
	for name, off := range map[string]rules.Off{
		"answered with what is not chosen": {Chosen: true},
		"run again though it has happened": {Found: true},
		"TTLs not begun anew":              {Begun: true},
		"values not given back":            {Heal: true},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := uint64(1); seed <= 3000; seed++ {
				if timeoutOf(seed) != 0 {
					continue
				}
				if s := simulate(seed, off, false); len(s.faults) > 0 {
					t.Logf("found with seed %d: %s", seed, s.faults[0])
					return
				}
			}
			t.Error("nothing was found")
		})
	}
}
