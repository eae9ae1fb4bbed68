package masters

import (
	"strings"
	"testing"
	"time"

	"redlock-proxy/resp/keyspace"
)

// announceRaise is the message on the bus. It is lost if the master restarts before its delivery.
func (g *simMessage) announceRaise() {
	s, m := g.link.s, g.link.master
	message := g.link.u.announcement(g.raise, g.call.Table.Key)
	if message == nil || g.link.proxy.legacy() || s.cfg.skip.announce {
		return
	}
	for _, l := range m.links {
		if l.master != m || !l.up() || l.proxy.dead || l.proxy.legacy() {
			continue
		}
		l.proxy.AfterFunc(max(l.distance()+time.Millisecond, l.blocked-s.now), func() {
			if m.lives == g.life {
				l.proxy.noteWatermark(g.raise)
				l.proxy.reconciler.hearRaise(l.index, message[1])
			}
		})
	}
}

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
			s := format4.run(1, func(c *simConfig) {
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
	s := format4.run(1, func(c *simConfig) { c.stage(func(*sim) {}) })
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
