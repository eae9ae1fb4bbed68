package register

import (
	"testing"
	"time"
)

// peerChanged returns [View.PeerChanged] of a turn that only reads.
func (s *sim) peerChanged(r *Register, group string) (at time.Duration) {
	s.rounds(r, &Op{Group: []byte(group), Done: func(Result, error) {},
		RunBatch: func(tasks []any, _ []byte, _ time.Duration, view *View) []Result {
			at = view.PeerChanged
			return make([]Result, len(tasks))
		}})
	return at
}

func TestPeerChangeIsKnownWhateverThePeersClock(t *testing.T) {
	for _, lag := range []time.Duration{0, time.Minute} {
		s := newDuel()
		own, peer := s.registers[0], s.registers[1]
		peer.Wall = func() int64 { return own.Wall() - lag.Microseconds() }
		s.run(s.now + 2*time.Minute)
		written := s.now
		s.rounds(peer, appendOp(t, "shared"))
		s.rounds(own, appendOp(t, "shared"))
		overwritten := s.now
		s.run(s.now + time.Minute)
		s.rounds(own, appendOp(t, "shared"))
		s.rounds(own, appendOp(t, "private"))

		if got := s.peerChanged(own, "shared"); got < written || got > overwritten {
			t.Errorf("with a lag of %v: got %v, want a time from %v to %v", lag, got, written, overwritten)
		}
		if got := s.peerChanged(own, "private"); got != 0 {
			t.Errorf("got %v for a group that no peer has changed", got)
		}
	}
}
