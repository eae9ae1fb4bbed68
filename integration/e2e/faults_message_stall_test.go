package e2e

import (
	"fmt"
	"testing"
	"time"

	"redlock-proxy/integration/internal/tier"
)

// The connections survive the first stall, only the publisher's are certain to end in the second,
// and all end in the third.
func TestStalledMastersDuplicateNoMessage(t *testing.T) {
	tier.Set(t, tier.Timing) // a late copy must arrive within 3.6 s
	m := startMasters(t, 5)
	a, b := startProxy(t, m), startProxy(t, m)
	publisher, subscribers, n := dial(t, a.Addr), addSubscribers(t, "subscribe", "news", a, b), 0
	publishFor := func(d time.Duration) {
		for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
			n++
			on(t, publisher, "PUBLISH", "news", fmt.Sprint(n))
			expectMessage(t, "news", fmt.Sprint(n), subscribers)
		}
	}
	for _, stall := range []time.Duration{1100 * time.Millisecond, 1600 * time.Millisecond, 2800 * time.Millisecond} {
		m[0].Freeze()
		m[1].Freeze()
		publishFor(stall)
		m[0].Thaw()
		m[1].Thaw()
		publishFor(time.Second)
	}
}
