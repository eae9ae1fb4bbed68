package masters

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/redlock/membership"
)

// This file has the scenes of the max-expiry watermark: how proxies raise, measure and wait for it.

func TestSimulatedSurvivorWaitsForAnotherProxysLock(t *testing.T) {
	// A lock of the same TTL has come and gone before the scene begins.
	usual := func(s *sim, scene func(*sim)) {
		s.try(100, 0, s.acquireForLong("earlier"), func() {})
		s.at(lastTTL*9/8+1000, func() { scene(s) })
		s.lasts(lastTTL*9/8 + 22_000)
	}
	first := func(s *sim, scene func(*sim)) { scene(s) }
	for _, tt := range []struct {
		name              string
		history           func(*sim, func(*sim))
		silent, forgetful bool // no announcement; no recent TTL
		twice             bool
	}{
		{name: "announced", history: first},
		{name: "not announced", history: first, silent: true, twice: true},
		{name: "usual TTL", history: usual, silent: true},
		{name: "usual TTL forgotten", history: usual, silent: true, forgetful: true, twice: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			granted := false
			s := runSeed(1, func(c *simConfig) {
				c.stage(func(s *sim) { tt.history(s, loseAllAfterGrant(50, func() { granted = true })) })
				c.skip.announce, c.skip.recovery.Recent = tt.silent, tt.forgetful
			})
			if report(t, 1, s); granted != tt.twice || (len(s.count.failures) > 0) != tt.twice {
				t.Errorf("got a second holder %v and %v, want %v", granted, s.count.failures, tt.twice)
			}
		})
	}
}

func TestRecentTTLLastsOneOrTwoPeriods(t *testing.T) {
	var r recentTTL
	r.note(time.Second, time.Hour)
	for now := time.Second; now < 3*farHorizon; now += time.Second {
		r.note(now, time.Second)
		if got := max(r.current, r.previous); now <= farHorizon && got != time.Hour || now > 2*farHorizon+time.Minute && got != time.Second {
			t.Fatalf("got %v after %v", got, now)
		}
	}
}

func TestAnnouncementsAreParsedStrictly(t *testing.T) {
	s := runSeed(1, func(c *simConfig) { c.stage(func(*sim) {}) })
	r := s.proxies[0].reconciler
	for _, payload := range []string{"", "x", "9999999", `-9999999 "k"`, `9999999 "k`, `99999999999999999999 "k"`} {
		if r.hearRaise(0, payload); r.expectedWait() > time.Minute {
			t.Fatalf("%q raised the wait to %v", payload, r.expectedWait())
		}
	}
	key := "a \"b\"\r\n\xff%s" + strings.Repeat("c", 1<<20)
	r.hearRaise(0, r.ups[0].announcement(hourMillis, []byte(key))[1])
	if got := r.causeOfWait(); !strings.Contains(got, `"a \"b\"\r\n\xff%sccc`) || len(got) > 400 {
		t.Errorf("got %.500s, want the start of the key, quoted", got)
	}
}

// The watermark follows the keys that may be locks, both when they are written and when it is measured.
func TestSimulatedWatermarkFollowsTheKeys(t *testing.T) {
	const short, day = 30_000, 24 * hourMillis
	for _, tt := range []struct {
		name              string
		script            []string
		written, measured int64 // the TTL that the watermark must cover, and not exceed by much
		cause             string
	}{
		{"health check", []string{"INCR ping"}, 0, 0, ""},
		{"lock named ping", []string{"SET ping token"}, hourMillis, hourMillis, `"ping"`},
		{"other counter", []string{"INCR {a}job"}, hourMillis, hourMillis, `"{a}job"`},
		{"fenced lock", []string{"SET l a PX 30000", "INCR redisson_lock_token:{l}"}, short, 0, ""},
		{"counter beside a lock of a day", []string{"SET {a}day a EX 86400", "INCR {a}n"}, day, day, `"{a}day"`},
		{"two groups", []string{"SET a 1 PX 30000", "SET b 1 PX 30000"}, short, 0, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			checkSeeds(t, 1, keyspaceScene(func(e *episode) {
				r := e.proxies[0].reconciler
				check := func(when string, want int64) {
					if got := e.masters[0].horizonTTL(); got < want-5000 || got > max(want*5/4, 2*short) {
						e.fault("the watermark is %d ms %s, want about %d", got, when, want)
					}
				}
				e.pending++
				e.lasts(10_000)
				e.script(tt.script, func([]keyspace.Reply, bool) {
					check("after the write", tt.written)
					e.proxies[0].Start(func() {
						if err := r.measureHorizon(simContext); err != nil {
							e.fault("measurement: %v", err)
						}
						check("after the measurement", tt.measured)
						if got := r.causeOfWait(); !strings.Contains(got, tt.cause) || tt.cause == "" && got != "" {
							e.fault("status says %q, want the key %s", got, tt.cause)
						}
						e.pending--
					})
				})
			}))
		})
	}
}

// No proxy remembers the quorum, and one master has only a watermark and a key of an unfinished resync.
func TestSimulatedBootstrapNoticesTheEndOfAWatermark(t *testing.T) {
	s := newKeyspaceSim(1, simConfig{masters: 3, proxies: 1, calm: true})
	defer s.tasks.stop()
	s.runFor(3 * time.Second)
	s.proxies[0].die()
	for _, m := range s.masters {
		m.restartEmpty()
	}
	s.masters[2].raiseHorizon(10_000)
	s.masters[2].set("copied", []byte("token"), 60_000)
	s.revive(0)
	for _, want := range []membership.Cause{membership.Outwaits, membership.HoldsKeys} {
		s.runFor(7 * time.Second)
		if l := s.proxies[0].links[0]; l.u.barred != want {
			t.Fatalf("at %v: got %q, want the cause %v", s.now, l.Down(), want)
		}
	}
}

// countScans runs the first proxy's measurements, and counts those that end within ms milliseconds.
func (e *episode) countScans(ms int) *int {
	r, scans := e.proxies[0].reconciler, 0
	e.proxies[0].Start(func() { r.measure(simContext) })
	var last *longKey
	for at := 0; at < ms; at += 500 {
		e.at(at, func() {
			if found := r.scanned.Load(); found != last {
				last = found
				scans++
			}
		})
	}
	e.healthyFrom = millis(ms) // the end of the scene
	return &scans
}

// A scan cannot lower the watermark while the key that causes it exists.
func TestSimulatedScansPauseWhileALongKeyExists(t *testing.T) {
	for key, create := range map[string]string{"daily": "SET daily a EX 86400", "{tag}visits": "INCR {tag}visits"} {
		t.Run(key, func(t *testing.T) {
			checkSeeds(t, 1, keyspaceScene(func(e *episode) {
				scans := e.countScans(120_000)
				e.scriptAt(0, create)
				e.at(100_000, func() {
					if *scans != 1 {
						e.fault("got %d scans while the key existed, want 1", *scans)
					}
				})
				e.scriptAt(100_000, "DEL "+key)
				e.pending++
				e.at(119_000, func() {
					if got := e.masters[0].horizonTTL(); got > (2 * time.Minute).Milliseconds() {
						e.fault("the watermark is %d ms after the key was deleted", got)
					}
					e.pending--
				})
			}))
		})
	}
}

// Only scans keep the watermark ahead of a key without a TTL.
func TestSimulatedScansContinueForAKeyWithoutATTL(t *testing.T) {
	checkSeeds(t, 1, keyspaceScene(func(e *episode) {
		scans := e.countScans(240_000)
		e.scriptAt(0, "SET forever a")
		e.pending++
		e.at(239_000, func() {
			if *scans != 2 {
				e.fault("got %d scans, want 2", *scans)
			}
			e.pending--
		})
	}))
}

func TestSimulatedMeasurementOfAPromiseWithoutExpiry(t *testing.T) {
	for _, tt := range []struct {
		name   string
		frozen int64 // TTL of the copy under the promise
		owned  bool
		want   int64
	}{
		{name: "bare"},
		{name: "over a lock", frozen: lastTTL, want: lastTTL},
		{name: "over a lock without a TTL", frozen: redlock.Forever, want: codec.ForeverHolds},
		{name: "at a key of a group", owned: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := int64(-1)
			measure := func(s *sim) {
				m, r := s.masters[2], s.proxies[0].reconciler
				e := entry{owned: tt.owned}
				if tt.frozen > 0 {
					e = entry{kind: redlock.Text, value: []byte("a"), expiry: m.wall() + tt.frozen}
				}
				m.store.put(m.wall(), simKey, e.withRecord(m.wall(), replica.BareFreeze, redlock.Forever, false))
				peers, _ := r.voting()
				if longest, err := r.longestLock(simContext, peers); err == nil {
					got = longest
				}
			}
			s := runSeed(1, func(c *simConfig) {
				c.stage(func(s *sim) { s.at(100, func() { s.proxies[0].Start(func() { measure(s) }) }) })
				c.skip.scrub = true
			})
			if report(t, 1, s); got < max(tt.want-10, 0) || got > tt.want+replica.CopyMargin {
				t.Errorf("measured %d ms, want %d", got, tt.want)
			}
		})
	}
}

// wantCovered checks that a master's watermark outlives its locks.
func (s *sim) wantCovered(m *simMaster) {
	for _, name := range m.names() {
		if _, ttl := m.lockAt([]byte(name)); ttl > m.horizonTTL()+10 {
			s.fault("%s has %d ms left on m%d, its watermark %d", name, ttl, m.index, m.horizonTTL())
		}
	}
}

// acquiresDuringMeasurement takes locks before, while and after the watermark is lowered.
func acquiresDuringMeasurement(s *sim) {
	s.at(150, s.proxies[1].measureHorizon)
	s.lasts(s.roundsMs(3))
	for ms := 100; ms < 1400+s.roundsMs(4); ms += 100 {
		s.try(ms, 0, lockSwap(fmt.Sprint("k", ms), "a"), func() { s.wantCovered(s.masters[0]) })
	}
}

// TestSimulatedWatermarkOfTransactions checks that a delayed restart waits for the keys of a
// transaction, and not for its intents, which have no TTL.
func TestSimulatedWatermarkOfTransactions(t *testing.T) {
	for _, ttl := range []int64{30_000, 24 * hourMillis} {
		checkSeeds(t, 1, keyspaceScene(func(e *episode) {
			e.masters[2].vanish()
			e.script([]string{fmt.Sprint("SET a 1 PX ", ttl), fmt.Sprint("SET b 1 PX ", ttl)}, func([]keyspace.Reply, bool) {
				if got := e.masters[0].horizonTTL(); got < ttl || got > 2*ttl {
					e.fault("the watermark is %d ms after a TTL of %d ms", got, ttl)
				}
			})
		}))
	}
}

// idleSim has three masters and three proxies without clients, which started at different times.
func idleSim(t *testing.T, db int) *sim {
	s := newSim(1)
	s.cfg = simConfig{masters: 3, proxies: 1, length: time.Hour, calm: true, format: format4}
	t.Cleanup(s.tasks.stop)
	s.start()
	for slot := 1; slot < 3; slot++ {
		s.runFor(1300 * time.Millisecond)
		s.proxies = append(s.proxies, newSimProxy(s, slot))
		s.proxies[slot].Open()
	}
	for _, p := range s.proxies {
		p.reconciler.db, p.reconciler.leaseTTL = db, scrubLease
	}
	s.runFor(15 * time.Second)
	return s
}

// keyHistory is what happened to a key on the first master.
type keyHistory struct {
	values, renewals int           // how often its value changed, and its TTL grew
	oldest           time.Duration // the greatest age of a value
	absent           bool          // at some time
}

func (s *sim) follow(key string, length time.Duration) (h keyHistory) {
	value, lastTTL, _ := s.masters[0].get(key)
	last, since := string(value), s.now
	for end := s.now + length; s.now < end; s.runFor(10 * time.Millisecond) {
		value, ttl, exists := s.masters[0].get(key)
		if string(value) != last {
			h.values, since = h.values+1, s.now
		}
		if ttl > lastTTL {
			h.renewals++
		}
		last, lastTTL = string(value), ttl
		h.oldest, h.absent = max(h.oldest, s.now-since), h.absent || !exists
	}
	return h
}

func TestSimulatedIdleProxiesShareTheClocksWrite(t *testing.T) {
	for survivor := range 3 {
		s, key := idleSim(t, 1), codec.OffsetsKey(simQuorum)
		if h := s.follow(key, time.Minute); h.values < 11 || h.values > 13 {
			t.Errorf("got %d writes in a minute, want about 12", h.values)
		}
		for slot, p := range s.proxies {
			if slot != survivor {
				s.at(6000, p.die)
			}
		}
		if h := s.follow(key, 30*time.Second); h.oldest > offsetsPeriod+offsetsSettle {
			t.Errorf("p%d survives: the offsets got %v old, want a period and a tick at most", survivor, h.oldest)
		}
	}
}

func TestSimulatedIdleDatabaseKeepsItsLeaseAndWatermark(t *testing.T) {
	s, lease := idleSim(t, 1), membership.OwnKey(simQuorum, "scrub")
	for _, key := range []string{lease, codec.HorizonKey(simQuorum)} {
		if h := s.follow(key, time.Minute); h.absent || h.values > 0 || h.renewals > 15 {
			t.Errorf("%s: got %+v, want it kept by 15 renewals", key, h)
		}
	}
	s.proxies[0].die()
	s.runFor(10 * time.Second)
	if h := s.follow(lease, 10*time.Second); h.absent {
		t.Error("no proxy took over the lease")
	}
}
