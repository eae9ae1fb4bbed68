package status

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"redlock-proxy/internal/glob"
)

// keyMetrics are the metrics of --metrics-keys. All series exist from the start, so no key can add one.
type keyMetrics []patternMetrics

type patternMetrics struct {
	pattern  string
	hold     prometheus.Observer
	denials  counter
	overruns [overruns]counter
}

// holdBuckets reach from a short critical section to a batch job, in seconds.
var holdBuckets = []float64{.005, .025, .1, .25, 1, 2.5, 10, 30, 60, 300, 900, 3600}

func newKeyMetrics(m *metrics, patterns []string) (all keyMetrics) {
	hold := m.histograms("key_hold_seconds", "Time from an acquire to its release or overrun, by pattern of --metrics-keys.", "pattern", holdBuckets)
	denials := m.counters("key_denials_total", "Denied acquires, by pattern of --metrics-keys.", "pattern")
	late := m.counters("key_overruns_total", "Locks used after their expiry, by pattern of --metrics-keys.", "pattern", "result")
	for _, pattern := range patterns {
		name := label(pattern)
		p := patternMetrics{pattern: pattern, hold: hold.WithLabelValues(name), denials: denials(name)}
		for what := range overruns {
			p.overruns[what] = late(name, what.String())
		}
		all = append(all, p)
	}
	return all
}

// of returns the metrics of the first pattern that a key matches, or nil.
func (k keyMetrics) of(key []byte) *patternMetrics {
	if i := slices.IndexFunc(k, func(p patternMetrics) bool { return glob.Match(p.pattern, key) }); i >= 0 {
		return &k[i]
	}
	return nil
}
