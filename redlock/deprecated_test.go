package redlock

import (
	"testing"
	"time"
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

func TestFailedAcquireIsTimedAndCounted(t *testing.T) {
	h := newHandDriven(t, 3)
	op := h.start(acquireOf("a"))
	h.pass(7 * time.Millisecond)
	h.created(0)
	h.take(1).Deliver(Answer{Status: Unsent})
	h.take(2).Deliver(Answer{Status: Unsent})
	h.wantUndo(0).Deliver(Answer{Status: Answered, Votes: true, Mine: true, Applied: true})
	h.wantDone(1)
	if got := op.Outcome.Elapsed; got != 7*time.Millisecond {
		t.Errorf("got elapsed %v, want 7ms", got)
	}
	s := &h.q.Stats
	if got := [3]uint64{s.Rounds.Load(), s.UndoSent.Load(), s.NoQuorum.Load()}; got != [3]uint64{1, 1, 1} {
		t.Errorf("got rounds, rollbacks and errors %v, want one each", got)
	}
}
