package masters

import (
	"testing"
	"time"
)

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
