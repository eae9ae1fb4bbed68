package masters

import (
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/keystore"
	"redlock-proxy/redlock/internal/rules"
)

// keyspaceSchedule runs one seed under record format 4.
type keyspaceSchedule func(seed uint64, off rules.Off) *sim

func newKeyspaceSim(seed uint64, cfg simConfig) *keyspaceSim {
	cfg.verbose = *simSeed != 0
	s := &keyspaceSim{
		sim:    &sim{rand: newSimRand(seed), rounds: map[*byte]simRound{}, cfg: cfg, proxies: make([]*simProxy, 3), early: true},
		stores: map[*simProxy]*keystore.Store{},
	}
	for i := range cfg.masters {
		s.masters = append(s.masters, newSimMaster(s.sim, i))
	}
	for slot := range s.proxies {
		s.startProxy(slot).open()
	}
	s.run(millis(10))
	s.early = false
	return s
}

// keyspaceRaces returns a schedule that repeats a workload on fresh keys. It calls faults
// during each episode; with nil the schedule is calm.
func keyspaceRaces(workload func(*episode), faults func(*keyspaceSim)) keyspaceSchedule {
	const episodes, spacing = 16, 100
	return func(seed uint64, off rules.Off) *sim {
		s := newKeyspaceSim(seed, simConfig{masters: []int{3, 3, 5, 3}[seed%4], length: millis(spacing * episodes), calm: faults == nil, off: off})
		end := s.cfg.length + calmDown
		if faults != nil {
			s.healthyFrom = end
		}
		for i := range episodes {
			s.at(i*spacing, func() {
				if s.begin(workload); faults != nil {
					s.AfterFunc(s.between(0, 15), func() { faults(s) })
				}
			})
		}
		return s.finish(end)
	}
}

// finish runs the schedule until end, and then verifies its episodes.
func (s *keyspaceSim) finish(end time.Duration) *sim {
	defer s.tasks.stop()
	s.AfterFunc(end-s.now, func() {
		for _, e := range s.episodes {
			e.verify()
		}
	})
	s.run(end + time.Second)
	for _, e := range s.episodes {
		if e.pending > 0 && len(s.faults) == 0 {
			s.fault("%s: %d commands got no reply", e.key, e.pending)
		}
	}
	return s.sim
}

// delays adds nothing to the delays and stalls of every schedule that is not calm.
func (s *keyspaceSim) delays() {}

// outages breaks a connection, cuts off a proxy, or replaces one.
func (s *keyspaceSim) outages() {
	switch p := s.proxies[s.rand.IntN(len(s.proxies))]; s.rand.IntN(4) {
	case 0:
		p.links[s.rand.IntN(len(p.links))].fail()
	case 1:
		for _, l := range p.links {
			l.blocked = max(l.blocked, s.now+s.between(150, 350))
		}
	case 2:
		p.die()
		for _, l := range s.startProxy(p.slot).links {
			l.connect()
		}
	}
}

// checkSeeds reports the violations of n schedules, or prints the one of -sim.seed.
func checkSeeds(t *testing.T, n uint64, run keyspaceSchedule) {
	if *simSeed != 0 {
		s := run(*simSeed, rules.Off{})
		t.Log(strings.Join(s.log, "\n"))
		report(t, *simSeed, s)
		return
	}
	for i := range n {
		report(t, *simFirst+i, run(*simFirst+i, rules.Off{}))
	}
}

// TestSimulatedKeyspace checks that Redlock and the register act as one store.
func TestSimulatedKeyspace(t *testing.T) {
	for name, workload := range map[string]func(*episode){"lock": lockWorkload, "counter": counterWorkload, "exchange": exchangeWorkload, "transfer": transferWorkload} {
		for network, faults := range map[string]func(*keyspaceSim){"calm": nil, "delays": (*keyspaceSim).delays, "outages": (*keyspaceSim).outages} {
			t.Run(name+"/"+network, func(t *testing.T) { checkSeeds(t, 2, keyspaceRaces(workload, faults)) })
		}
	}
}

// TestSimulatedKeyspaceRules checks that each schedule fails without a rule, and passes with it.
func TestSimulatedKeyspaceRules(t *testing.T) {
	for name, tt := range map[string]struct {
		off rules.Off
		run keyspaceSchedule
	}{
		"Frozen":    {rules.Off{Frozen: true}, keyspaceRaces(lockWorkload, nil)},
		"Deleted":   {rules.Off{Deleted: true}, keyspaceRaces(lockWorkload, (*keyspaceSim).delays)},
		"Revoked":   {rules.Off{Revoked: true}, keyspaceScene(adoptedDuringSplitVote)},
		"Noted":     {rules.Off{Noted: true}, keyspaceRaces(lockWorkload, nil)},
		"Undecided": {rules.Off{Undecided: true}, keyspaceRaces(counterWorkload, (*keyspaceSim).delays)},
		"Supersede": {rules.Off{Supersede: true}, keyspaceScene(releaseBesideAdoption)},
		"Intent":    {rules.Off{Intent: true}, keyspaceRaces(transferWorkload, nil)},
		"Aborted":   {rules.Off{Aborted: true}, keyspaceScene(stalledTransfer(2, 220, 0))},
		"Applied":   {rules.Off{Applied: true}, keyspaceScene(stalledTransfer(3, 300, 500))},
		"Reread":    {rules.Off{Reread: true}, keyspaceScene(transferBetweenReads)},
		"Inherit":   {rules.Off{Inherit: true}, keyspaceScene(writeCompletedByAnotherKey)},
	} {
		t.Run(name, func(t *testing.T) {
			checkSeeds(t, 1, tt.run)
			for seed := *simFirst; seed < *simFirst+catchSeeds; seed++ {
				if s := tt.run(seed, tt.off); len(s.faults) > 0 {
					t.Logf("found with seed %d: %s", seed, s.faults[0])
					if seed != *simFirst {
						report(t, seed, tt.run(seed, rules.Off{}))
					}
					return
				}
			}
			t.Errorf("%d schedules found nothing", catchSeeds)
		})
	}
}
