package timing

import (
	"testing"
	"time"
)

func TestWriteLatency(t *testing.T) {
	for _, tt := range []struct {
		name   string
		writes [][2]time.Duration // sent and applied, in milliseconds
		want   time.Duration
	}{
		{"quick", [][2]time.Duration{{0, 1}, {2, 4}, {5, 6}}, 0},
		{"one stall", [][2]time.Duration{{0, 900}, {100, 900}, {500, 901}}, 0},
		{"slow disk", [][2]time.Duration{{0, 60}, {60, 120}}, 60},
		{"overlapping writes", [][2]time.Duration{{0, 60}, {1, 120}, {120, 180}, {121, 240}}, 119},
		{"a stall on a slow disk", [][2]time.Duration{{0, 60}, {60, 120}, {120, 1020}}, 60},
		{"recovered", [][2]time.Duration{{0, 300}, {300, 600}, {600, 601}}, 0},
	} {
		var l WriteLatency
		for _, w := range tt.writes {
			l.Observe(w[0]*time.Millisecond, w[1]*time.Millisecond)
		}
		if got := l.Get(); got != tt.want*time.Millisecond {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want*time.Millisecond)
		}
	}
}
