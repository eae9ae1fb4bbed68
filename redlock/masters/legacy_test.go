package masters

import (
	"testing"
	"time"
)

func TestLegacyProxyIsReportedOnlyWhileItRewrites(t *testing.T) {
	for _, tt := range []struct {
		name     string
		rewrites []time.Duration // seconds, like now
		now      time.Duration
		want     bool
	}{
		{"no rewrite", nil, 1, false},
		{"leftover record", []time.Duration{1, 1}, 1, false},
		{"running", []time.Duration{1, 2, 3}, 4, true},
		{"stopped", []time.Duration{1, 2, 3}, 14, false},
		{"leftover record after it stopped", []time.Duration{1, 2, 3, 60}, 60, false},
	} {
		var p phaseRewrites
		for _, at := range tt.rewrites {
			p.add(at * time.Second)
		}
		if got := p.ongoing(tt.now * time.Second); got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}
