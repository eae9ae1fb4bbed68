package deploy

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

type period struct{ from, to time.Time }

func (p period) overlaps(q period) bool { return p.from.Before(q.to) && q.from.Before(p.to) }

// A failure is an error or an expired lock.
type failure struct {
	period
	text string
}

// lastAnswer has the times of a client's last command that was answered.
type lastAnswer struct{ sent, received time.Time }

// history judges lock traffic. A second holder, or a lock that is lost before its TTL ends, is
// always a problem. A failure is one unless an outage was expected, or a plain Redis was slow too.
type history struct {
	mu            sync.Mutex                      // guards every field
	validUntil    map[string]map[string]time.Time // by key and token
	violations    []string
	failures      []failure
	outages, slow []period
	answers       map[int]lastAnswer       // by client
	longestPause  map[string]time.Duration // by kind of client
	grants        int                      // including renewals
}

func newHistory() *history {
	return &history{validUntil: map[string]map[string]time.Time{}, answers: map[int]lastAnswer{}, longestPause: map[string]time.Duration{}}
}

func stamp(at time.Time, text string) string { return at.Format("15:04:05.000 ") + text }

// granted records an acquire or a renewal. The lock is valid for its TTL from when the command was sent.
func (h *history) granted(key, token string, until time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	for other, othersUntil := range h.validUntil[key] {
		bothValid := until.After(now) && othersUntil.After(now)
		if other != token && bothValid {
			h.violations = append(h.violations, stamp(now, "second holder of "+key))
		}
	}
	if h.validUntil[key] == nil {
		h.validUntil[key] = map[string]time.Time{}
	}
	h.validUntil[key][token] = until
	h.grants++
}

// lost records that a renewal was refused.
func (h *history) lost(key, token string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now, until := time.Now(), h.validUntil[key][token]
	if now.Before(until) {
		h.violations = append(h.violations, stamp(now, fmt.Sprintf("lost before its TTL: %s had %v left", key, until.Sub(now))))
	} else {
		h.failures = append(h.failures, failure{period{until, now}, key + " expired"})
	}
}

// releasing must be called before the release is sent.
func (h *history) releasing(key, token string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.validUntil[key], token)
}

func (h *history) checkHeld(key string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.validUntil[key]) == 0 {
		return fmt.Errorf("%s was not granted; failures: %v", key, h.failures[:min(len(h.failures), 1)])
	}
	return nil
}

func (h *history) served(client int, kind string, sent time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if last, ok := h.answers[client]; ok {
		h.longestPause[kind] = max(h.longestPause[kind], time.Since(last.received).Round(100*time.Millisecond))
	}
	h.answers[client] = lastAnswer{sent, time.Now()}
}

// lastServed returns when a client sent its last command that was answered.
func (h *history) lastServed(client int) time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.answers[client].sent
}

func (h *history) failed(during period, text string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failures = append(h.failures, failure{during, text})
}

func (h *history) expectOutage(during period) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.outages = append(h.outages, during)
}

func (h *history) machineWasSlow(during period) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.slow = append(h.slow, during)
}

// failuresOutside returns the failures that overlap none of the periods. h.mu is held.
func (h *history) failuresOutside(periods ...period) []failure {
	return slices.DeleteFunc(slices.Clone(h.failures), func(f failure) bool { return slices.ContainsFunc(periods, f.overlaps) })
}

// problems returns the violations, and the first failures that nothing explains.
func (h *history) problems() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	const most = 10
	found := slices.Clone(h.violations)
	unexplained := h.failuresOutside(slices.Concat(h.outages, h.slow)...)
	for _, f := range unexplained[:min(len(unexplained), most)] {
		found = append(found, stamp(f.from, f.text))
	}
	return found
}

func (h *history) summary() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	text := fmt.Sprintf("%d grants and renewals; %d failures, of which %d outside an outage; the control was slow %d times; longest pauses:",
		h.grants, len(h.failures), len(h.failuresOutside(h.outages...)), len(h.slow))
	for _, kind := range slices.Sorted(maps.Keys(h.longestPause)) {
		text += fmt.Sprintf(" %s %v", kind, h.longestPause[kind])
	}
	return text
}

// TestTrafficFindsPlantedFaults plants each fault in a plain Redis.
func TestTrafficFindsPlantedFaults(t *testing.T) {
	tier.Set(t, tier.Variants)
	for _, c := range []struct {
		want    string
		command []string
	}{
		{"second holder", []string{"FLUSHALL"}},
		{"lost before its TTL", []string{"FLUSHALL"}},
		{"NOREPLICAS", []string{"CONFIG", "SET", "min-replicas-to-write", "1"}},
	} {
		t.Run(c.want, func(t *testing.T) {
			server := startServers(t, 1)[0]
			dial := func(_ context.Context, network, _ string) (net.Conn, error) { return net.Dial(network, server) }
			locks := startTraffic(t, clientKinds(dial, "", false), time.Hour, "")
			defer locks.stop()
			if found := locks.history.problems(); len(found) > 0 {
				t.Fatalf("before the fault: got %q", found)
			}
			must(t, harness.Eventually(time.Minute, func() error {
				if _, err := harness.Do(server, c.command...); err != nil {
					return err
				}
				if found := locks.history.problems(); !strings.Contains(fmt.Sprint(found), c.want) {
					return fmt.Errorf("got %q", found)
				}
				return nil
			}))
		})
	}
}
