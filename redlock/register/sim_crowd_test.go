package register

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"redlock-proxy/redlock/internal/rules"
)

// uncrowded switches off the rules for many proxies.
var uncrowded = rules.Off{Crowded: true, Denied: true, Outcome: true}

// growTo adds proxies with the default timeout.
func (s *sim) growTo(proxies int) {
	for len(s.registers) < proxies {
		s.addProxy(0, rules.Off{})
	}
	s.unify()
}

// TestSimulationOfManyProxies has six or twelve proxies contend over faulty masters.
func TestSimulationOfManyProxies(t *testing.T) {
	for seed := *simFirst; seed < *simFirst+uint64(*schedules/8) && !t.Failed(); seed++ {
		s, proxies := newSimWith(0, seed, rules.Off{}), 6<<(seed%2)
		s.harsh /= 10 // or too few writes succeed to push one out of the value
		s.growTo(proxies)
		for _, m := range s.masters {
			s.AfterFunc(s.between(0, 3000), m.misbehave)
		}
		for i := range 2 * proxies {
			s.look()
			s.lock(fmt.Sprintf("c%d", i))
		}
		for range 50 * proxies {
			s.count()
		}
		s.run(time.Second)
		s.calm = true
		s.run(s.now + s.scaled(5*time.Second))
		s.end()
		for _, f := range s.faults {
			t.Errorf("seed %d: %s", seed, f)
		}
	}
}

// awaitedLock returns a client that waits for the message of a release, as Redisson does.
func awaitedLock() func(*hotKey, int) {
	var waiting []int
	var acquire func(h *hotKey, proxy int)
	acquire = func(h *hotKey, proxy int) {
		wake := func() {
			for _, p := range waiting {
				h.AfterFunc(h.between(0, 0.3), func() { acquire(h, p) })
			}
			waiting = []int{proxy}
		}
		release := func() { h.do(proxy, "", anyValue, func(bool) { h.cycles[proxy]++; h.AfterFunc(h.roundTrip(), wake) }) }
		h.do(proxy, "held", func(present string) bool { return present == "" }, func(granted bool) {
			if granted {
				h.AfterFunc(15*h.roundTrip(), release)
			} else {
				waiting = append(waiting, proxy)
			}
		})
	}
	return acquire
}

func hotClient(name string) func(*hotKey, int) {
	return map[string]func(*hotKey, int){"counter": (*hotKey).limiter, "polled lock": (*hotKey).polledLock, "awaited lock": awaitedLock()}[name]
}

// contend runs twelve clients for some round trips. Any error fails the test.
func (s *sim) contend(t *testing.T, workload string, trips time.Duration) *hotKey {
	h, client := &hotKey{sim: s, t: t, cycles: make([]int, len(s.registers))}, hotClient(workload)
	h.way = 2 * time.Millisecond
	for i := range 12 {
		client(h, i%len(s.registers))
	}
	h.run(trips * h.roundTrip())
	return h
}

func (h *hotKey) allCycles() (n int) {
	for _, cycles := range h.cycles {
		n += cycles
	}
	return n
}

func (h *hotKey) roundsPerCommand() float64 {
	var rounds uint64
	for _, r := range h.registers {
		rounds += r.Stats.Rounds.Load()
	}
	return float64(rounds) / float64(h.commands)
}

// The limits are about a fifth above the results. A proxy starves if it gets less than a fifth of an even share.
func TestSimulationOfAHotKeyOnManyProxies(t *testing.T) {
	const trips = 3000
	for _, tt := range []struct {
		workload      string
		proxies       int
		trips, rounds float64 // per cycle; per command
	}{
		{"counter", 6, 1, 5}, {"counter", 12, 1.9, 10.5},
		{"polled lock", 6, 8, 3.5}, {"polled lock", 12, 11.5, 3.5},
		{"awaited lock", 6, 24, 3.5}, {"awaited lock", 12, 25, 5},
	} {
		t.Run(fmt.Sprintf("%s on %d proxies", tt.workload, tt.proxies), func(t *testing.T) {
			s := newRivals(rules.Off{})
			s.growTo(tt.proxies)
			h := s.contend(t, tt.workload, trips)
			perCycle := trips / float64(h.allCycles())
			t.Logf("%.2f round trips per cycle, %.1f rounds per command, at most %d round trips, shares %v", perCycle, h.roundsPerCommand(), h.slowest/h.roundTrip(), h.cycles)
			if perCycle > tt.trips || h.roundsPerCommand() > tt.rounds {
				t.Errorf("want at most %v round trips per cycle and %v rounds per command", tt.trips, tt.rounds)
			}
			if 5*tt.proxies*slices.Min(h.cycles) < h.allCycles() || h.slowest > 250*h.roundTrip() {
				t.Error("a proxy starves")
			}
		})
	}
}

func TestSimulationOfFewProxiesIsAsFastAsBefore(t *testing.T) {
	for _, workload := range []string{"counter", "polled lock", "awaited lock"} {
		for proxies := 2; proxies <= 3; proxies++ {
			cycles := func(off rules.Off) []int {
				s := newRivals(off)
				s.registers = s.registers[:proxies]
				return s.contend(t, workload, 500).cycles
			}
			if got, want := cycles(rules.Off{}), cycles(uncrowded); !slices.Equal(got, want) {
				t.Errorf("%s: got %v cycles in 500 round trips, want %v as without the rules for many proxies", workload, got, want)
			}
		}
	}
}
