package outage

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLengthOfTheWait(t *testing.T) {
	for name, tt := range map[string]struct {
		events string
		want   time.Duration
	}{
		"first outage":           {"up down", 5 * time.Second},
		"later in an outage":     {"up down 2s down", 3 * time.Second},
		"long outage":            {"up down 1m down", 0},
		"startup":                {"down", 0},
		"recovered":              {"up down up", 0},
		"wrong setting":          {"up down misconfigured down", 0},
		"failure in the window":  {"up down 1s up 1s down", 3 * time.Second},
		"crash loop":             {"up down 1s up 9s down 1s up 9s down", 0},
		"after a healthy period": {"up down 1s up 5s up 5s down", 5 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			tracker := Tracker{Wait: 5 * time.Second}
			events := map[string]func(){"up": tracker.Up, "down": tracker.Down, "misconfigured": tracker.Misconfigured}
			for event := range strings.FieldsSeq(tt.events) {
				if pause, err := time.ParseDuration(event); err == nil {
					time.Sleep(pause)
				} else {
					events[event]()
				}
			}
			began := time.Now()
			if _, window := tracker.State(); window != nil {
				<-window.Done()
			}
			if got := time.Since(began); got != tt.want {
				t.Errorf("%s: got a wait of %v, want %v", name, got, tt.want)
			}
		})
	}
}

func TestRecoveryEndsTheWindow(t *testing.T) {
	tracker := Tracker{Wait: time.Hour}
	tracker.Up()
	tracker.Down()
	_, window := tracker.State()
	if tracker.Up(); window.Err() == nil {
		t.Error("the window is still open")
	}
}
