package redlock

import "testing"

// apidiff does not look inside an alias. These members are not part of release e2ac49e, so
// nothing else guards them.
var (
	_ = MasterReport{RunID: ""}
	_ = BusStats{Unpublished: 0, Copies: 0, Channels: 0}
)

func TestDeprecatedBusCountsMessages(t *testing.T) {
	bus, payload := NewBus(), ""
	defer bus.Subscribe(Topic{Name: "job:*", Pattern: true}, func(m *Message) { payload = m.Payload }).Close()
	defer bus.Subscribe(Topic{Name: "internal", Shard: true}, func(*Message) {}).Close()
	bus.Publish("job:1", "done", nil)
	bus.Publish("other", "ignored", nil)
	if got, want := bus.Stats(), (BusStats{Published: 2, Received: 1, Patterns: 1}); got != want || payload != "done" {
		t.Errorf("got %+v and payload %q, want %+v and \"done\"", got, payload, want)
	}
}
