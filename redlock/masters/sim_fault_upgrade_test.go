package masters

import (
	"context"
	"testing"
	"time"

	"redlock-proxy/internal/stage"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/redlock/membership"
)

// This file upgrades a quorum from record format 3. Its first proxies stand for release 0.11.0:
// they bootstrap format 3, and follow its rules until they see Draining. A proxy of this release
// then starts beside them.

// upgradeSkips disable the rules of an upgrade.
type upgradeSkips struct {
	proposal bool // a new proxy does not record Draining
	reached  bool // it follows format 3 until it has read Draining
	drain    bool // the conversion does not wait for commands of format 3
}

// chooseRelease makes a starting proxy one of this release, unless the upgrade is still to come.
func (p *simProxy) chooseRelease() {
	s, r := p.s, p.reconciler
	p.register.Stage = r.stage
	if s.cfg.format == upgrading && !s.deployed {
		return
	}
	r.requireFormat4()
	if s.cfg.skip.upgrade.proposal {
		r.config.Stage = stage.Split
	}
	if s.cfg.skip.upgrade.reached {
		r.stages.reached.Store(uint32(stage.Split))
	}
	p.register.Stage = func() stage.Stage {
		at := r.stage()
		if at == stage.Split {
			s.fault("p%d is of this release, but follows format 3", p.slot)
		}
		return at
	}
}

// deploy starts a proxy of this release in the last slot. Proxies that restart are of this release too.
func (s *sim) deploy() {
	s.deployed = true
	slot := s.cfg.proxies - 1
	s.revive(slot)
	if s.cfg.deaths {
		s.killDuringUpgrade(slot)
	}
}

// killDuringUpgrade restarts a proxy soon after the first master has recorded a random stage.
func (s *sim) killDuringUpgrade(slot int) {
	at := []stage.Stage{stage.Draining, stage.Converting}[s.rand.IntN(2)]
	s.poll(time.Millisecond, func() bool { return len(s.proxies) > slot && s.recordedStage() >= at }, func() {
		s.AfterFunc(s.between(0, 150)*time.Duration(s.rand.IntN(2)), func() {
			if p := s.proxies[slot]; !p.away() && !s.majorityLost() && !s.calm() {
				s.count.interrupted++
				p.die()
				s.revive(slot)
			}
		})
	})
}

// recordedStage is the latest stage on any master.
func (s *sim) recordedStage() (latest stage.Stage) {
	config := membership.Config{Name: simQuorum, Parsed: &s.parsed}
	for _, m := range s.masters {
		if r, err := config.Parse(m.record()); err == nil {
			latest = max(latest, r.Stage)
		}
	}
	return latest
}

// upgrade runs the upgrader of a quorum that has one database.
func (p *simProxy) upgrade() {
	none := func(context.Context) ([]*reconciler, error) { return nil, nil }
	for r := p.reconciler; p.s.cfg.skip.upgrade.drain && r.tasks.Sleep(simContext, upgradePoll) == nil; {
		if seen := r.readStages(); seen.quorum && seen.latest >= stage.Draining {
			r.beginStage(stage.Converting)
			break
		}
	}
	(&upgrader{newLease(p.database(), simQuorum, "upgrade"), p.eachRecord, none}).follow(simContext)
	p.s.count.upgrades++
}

// eachRecord stands in for package keyscan, which connects to masters in real time.
func (p *simProxy) eachRecord(ctx context.Context, take func([]replica.Copy) error) error {
	peers, _ := p.reconciler.voting()
	if len(peers) < membership.EnoughPeers(p.reconciler.size()) {
		return replica.ErrMoved
	}
	var records []replica.Copy
	for _, m := range peers {
		err := replica.Visit(ctx, m, func(r replica.Reader) error {
			return r.Names(replica.KeyFilter{Type: replica.TypeHash}, func(page []string) error {
				return r.Copies(page, replica.InlineBytes, func(batch []replica.Copy) { records = append(records, batch...) })
			})
		})
		if err != nil {
			return err
		}
	}
	if err := take(records); err != nil {
		return err
	}
	return replica.VouchAll(peers)
}

func (s *reconciler) upgradeBegun() bool { return stage.Stage(s.stages.reached.Load()) != stage.Split }

// unfinishedUpgrade describes a living proxy that has not reached format 4.
func (s *sim) unfinishedUpgrade() string {
	for _, p := range s.proxies {
		if !p.dead && p.register.Stage() != stage.Unified {
			return "the upgrade has not finished"
		}
	}
	return ""
}

// TestSimulationOfUpgrades has counters and hash locks in use throughout an upgrade.
// In a third of its schedules, proxies die.
func TestSimulationOfUpgrades(t *testing.T) {
	n := max(*simSchedules/10, 12)
	total := runSchedules(t, n, func(seed uint64) *sim {
		return upgrading.run(seed, func(c *simConfig) {
			if seed%3 == 0 {
				*c = simConfig{
					masters: c.masters, proxies: 3, tokens: c.tokens, unique: c.unique, format: c.format,
					timeouts: c.timeouts, length: c.length, last: c.last, converges: true, deaths: true,
				}
			}
			withRegisters(c)
		})
	})
	if *simSeed == 0 && !t.Failed() && (total.upgrades < n || total.interrupted == 0 || total.numbers < n) {
		t.Errorf("too few upgrades, deaths or increments to test anything: %+v", total)
	}
}

// upgradeScene stages a scene beside proxy 0, of release 0.11.0. It deploys proxy 1 after 100 ms.
// The upgrade must finish, and Redlock must then see the counter "{t}count" at 1.
func upgradeScene(scene func(*episode)) func(*simConfig) {
	return func(c *simConfig) {
		c.stage(func(s *sim) {
			e := newEpisode(s)
			s.at(100, s.deploy)
			scene(e)
			s.at(19_000, func() {
				if why := s.unfinishedUpgrade(); why != "" {
					s.fault("%s", why)
				}
				s.ask(0, 0, lockSwap("{t}count", "rival"), func(out *redlock.Outcome) {
					if out.Applied || out.Err != nil {
						s.fault("SET NX of a counter answered %+v", out)
					}
				})
			})
		})
		c.format, c.length = upgrading, 20*time.Second
	}
}

func (e *episode) countInFormat3() {
	if e.proxies[0].unified() {
		e.fault("the scene's counter is not written in format 3")
	}
	e.on(0).script([]string{"INCR {t}count"}, func(_ []keyspace.Reply, ok bool) {
		if !ok {
			e.fault("the scene's counter was not written")
		}
	})
}

// onceDeployed calls f as soon as proxy 1 has started.
func (s *sim) onceDeployed(f func()) { s.once(func() bool { return len(s.proxies) > 1 }, f) }

// commandAtTheStart sends commands through the new proxy while it connects and records Draining.
func commandAtTheStart(e *episode) {
	e.countInFormat3()
	e.onceDeployed(func() {
		for i := range 100 {
			e.ask(time.Duration(i)*200*time.Microsecond, 1, readSwap([]byte("a")), func(*redlock.Outcome) {})
		}
	})
}

// acceptDuringTheDrain delays the Accept of a write that began just before the upgrade.
func acceptDuringTheDrain(e *episode) {
	e.onceDeployed(func() {
		for _, l := range e.proxies[1].links {
			l.blocked = e.now + millis(20)
		}
		e.beforeAccept = func() {
			for _, l := range e.proxies[0].links {
				l.blocked = e.now + millis(800)
			}
		}
		e.countInFormat3()
	})
}

func TestSimulationCatchesBrokenUpgrades(t *testing.T) {
	without := func(skip upgradeSkips, scene func(*episode)) func(*simConfig) {
		return func(c *simConfig) { upgradeScene(scene)(c); c.skip.upgrade = skip }
	}
	catches(t, map[string]func(*simConfig){
		"Draining not proposed":           without(upgradeSkips{proposal: true}, (*episode).countInFormat3),
		"format 3 until Draining is read": without(upgradeSkips{reached: true}, commandAtTheStart),
		"no drain":                        without(upgradeSkips{drain: true}, acceptDuringTheDrain),
	})
}

// The new proxy dies as soon as one master has a stage, and is not replaced.
func TestSimulatedUpgradeOutlivesItsProxy(t *testing.T) {
	for name, at := range map[string]stage.Stage{"draining": stage.Draining, "converting": stage.Converting} {
		t.Run(name, func(t *testing.T) {
			play(t, 3, upgradeScene(func(e *episode) {
				e.countInFormat3()
				e.once(func() bool { return e.recordedStage() >= at }, func() { e.proxies[1].die() })
			}))
		})
	}
}
