package pubsub

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"redlock-proxy/redlock/dial"
)

func TestLateAcknowledgementCausesNoDuplicate(t *testing.T) {
	tests := []struct {
		name string
		// "+m": master m acknowledges the subscription; "m": it sends the same message;
		// "-m": its connection is lost; "^m": it reconnects.
		events string
		want   int
	}{
		{"acknowledged after the first copy", "+0 +1 0 1 +2 2", 1},
		{"two messages, both late", "+0 +1 0 1 0 1 +2 2 2", 2},
		{"the late master missed the first message", "+0 +1 0 1 +2 2 1", 2},
		{"the first message came before the quorum", "+0 0 +1 +2 1 2", 2},
		// The loss duplicates the first message. Master 1 fails unnoticed before the second.
		{"a master reconnected between the messages", "+0 +1 +2 2 -0 1 ^0 +0 0 2", 3},
	}
	for _, tt := range tests {
		var clock time.Duration
		b := Open(make([]dial.Addr, 3), time.Second, func() time.Duration { return clock }, slog.Default())
		b.first.Do(func() {}) // the test plays the masters
		topic, got := Topic{Name: "jobs"}, 0
		b.Subscribe(topic, func(*Message) { got++ })
		for _, l := range b.links {
			l.acked[topic] = notYet
		}
		for _, event := range strings.Fields(tt.events) {
			clock += time.Millisecond
			switch l := b.links[event[len(event)-1]-'0']; event[0] {
			case '+':
				l.settle(topic, clock)
			case '-':
				l.lost("killed")
			case '^':
				l.opened()
				l.acked[topic] = notYet
			default:
				b.arrived(l, &Message{Topic: topic, Channel: "jobs", Payload: "x"})
			}
		}
		b.Close()
		if got != tt.want {
			t.Errorf("%s (%s): got %d messages, want %d", tt.name, tt.events, got, tt.want)
		}
	}
}
