package masters

import (
	"slices"
	"testing"
	"time"

	"redlock-proxy/redlock/internal/rules"
)

// The scenes in this file take locks with long TTLs in the register while m2 is withdrawn.

func (s absenceScene) wantNoRecords(keys ...string) {
	for _, key := range keys {
		if slices.Contains(s.masters[0].names(), key) {
			s.fault("the record of %s stays", key)
		}
	}
}

func (s absenceScene) releaseLeases() {
	s.withdraw()
	s.do(0, "SET brief a EX 3600", "DEL brief", "SET renewed a EX 3600", "SET yearly a EX 31536000", "SET {g}tagged a EX 3600")
	s.do(0, "HSET hash a 1", "EXPIRE hash 3600")
	s.runFor(20 * time.Second)
	s.do(1, "EXPIRE renewed 3600")
	s.runFor(20 * time.Second)
	keys := []string{"renewed", "yearly", "{g}tagged", "hash"}
	for i, key := range keys {
		if s.do(i%2, "DEL "+key) != 1 {
			s.fault("%s has ended early", key)
		}
	}
	s.runFor(20 * time.Second)
	s.wantNoRecords(append(keys, "brief", "g")...)
}

// A mark reads as an infinite horizon, but must not keep the record of a lock that nobody releases.
func (s absenceScene) abandonLeases() {
	s.withdraw()
	for range 20 {
		s.proxies[0].keys.Do(scriptTask("SET contended a EX 70"))
		s.do(1, "SET contended b NX EX 70")
	}
	s.do(0, "SET once a EX 70", "SET renewed a EX 70", "EXPIRE renewed 70")
	if len(s.masters) == 3 { // with more, the proxy gives the records their TTL a moment later
		s.proxies[0].die()
	}
	s.runFor(80 * time.Second)
	s.wantNoRecords("contended", "once", "renewed")
}

func (s absenceScene) releaseOlderLeases() {
	s.do(0, "SET timed a EX 600", "SET daily a EX 86400")
	s.runFor(3 * time.Second)
	s.withdraw()
	for _, key := range []string{"timed", "daily"} {
		s.do(0, "EXPIRE "+key+" 172800")
		s.do(1, "DEL "+key, "SET "+key+" b EX 1")
	}
	s.wantGone("timed", "daily")
}

// m4 keeps the lock, because its link stalls and then breaks. The second write's Prepare does not show it.
func (s absenceScene) releaseBesideSlowMaster() {
	s.withdraw()
	s.do(0, "SET lock a EX 600")
	s.runFor(time.Second)
	s.block(0, 4, never)
	s.do(0, "DEL lock", "SET lock b EX 1")
	s.proxies[0].die()
	s.runFor(15 * time.Second)
	if s.masters[0].vanish(); s.do(1, "EXISTS lock") != 0 {
		s.fault("the released lock is back")
	}
}

func TestSimulatedWithdrawalRulesForLeases(t *testing.T) {
	for name, tt := range map[string]struct {
		masters int
		scene   func(absenceScene)
		off     rules.Off // the scene must fail with it, unless it is empty
	}{
		"released records expire":          {3, absenceScene.releaseLeases, rules.Off{Marked: true}},
		"released records expire on five":  {5, absenceScene.releaseLeases, rules.Off{Marked: true}},
		"abandoned records expire":         {3, absenceScene.abandonLeases, rules.Off{}},
		"abandoned records expire on five": {5, absenceScene.abandonLeases, rules.Off{}},
		"older records stay":               {3, absenceScene.releaseOlderLeases, rules.Off{All: true}},
		"records stay for a slow master":   {5, absenceScene.releaseBesideSlowMaster, rules.Off{Present: true}},
	} {
		t.Run(name, func(t *testing.T) {
			runSchedules(t, max(*simKeyspace/3, 1), absenceAmong(tt.masters, tt.scene, func(*simProxy) {}))
			if tt.off != (rules.Off{}) {
				firstViolation(t, absenceAmong(tt.masters, tt.scene, func(p *simProxy) { p.register.Off = tt.off }))
			}
		})
	}
}
