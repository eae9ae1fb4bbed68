package masters

import (
	"fmt"
	"testing"
	"time"

	"redlock-proxy/redlock/internal/rules"
)

// A request for a fencing token is always in flight at each proxy while the masters change.
func TestSimulatedFencingOutlastsAChange(t *testing.T) {
	for name, tt := range map[string]struct {
		masters int
		change  SetChange
	}{
		"replace": {3, replaceThird},
		"add":     {3, SetChange{Add: "m3"}},
		"remove":  {4, SetChange{Remove: "m3"}},
	} {
		t.Run(name, func(t *testing.T) {
			checkSeeds(t, *simKeyspace, func(seed uint64, off rules.Off) *sim {
				s := newKeyspaceSim(seed, simConfig{masters: tt.masters, proxies: 2, changes: true, calm: true, off: off})
				s.cfg.length = s.now + 4500*time.Millisecond
				s.begin(keepFencing)
				s.at(2000, func() { s.command(0, tt.change) })
				defer s.tasks.stop()
				s.verifyAt(s.cfg.length + s.cfg.times().Command())
				return s.sim
			})
		})
	}
}

// keepFencing asks for the token of a held lock again as soon as it has the answer.
func keepFencing(e *episode) {
	for slot, p := range e.proxies {
		key, last := fmt.Sprint("lock", slot), int64(1)
		var ask func()
		ask = func() {
			p.fence([]byte(key), []byte("a"), func(number int64, err error) {
				if err != nil || number < last {
					e.fault("the fencing token of %s is %d after %d, with the error %v", key, number, last, err)
				} else if last = number; e.now < e.cfg.length {
					e.AfterFunc(0, ask)
				}
			})
		}
		e.on(0).mustApply(0, lockSwap(key, "a"))
		e.at(1900, ask)
	}
}
