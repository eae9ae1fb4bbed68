package register

import (
	"testing"
	"time"

	"redlock-proxy/redlock/register/acceptor"
)

// view returns the view of a turn that only reads.
func (s *sim) view(r *Register, group string) (seen View) {
	s.rounds(r, &Op{Group: []byte(group), Done: func(Result, error) {},
		RunBatch: func(tasks []any, _ []byte, _ time.Duration, view *View) []Result {
			seen = *view
			return make([]Result, len(tasks))
		}})
	return seen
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

		if got := s.view(own, "shared").PeerChanged; got < written || got > overwritten {
			t.Errorf("with a lag of %v: got %v, want a time from %v to %v", lag, got, written, overwritten)
		}
		if got := s.view(own, "private").PeerChanged; got != 0 {
			t.Errorf("got %v for a group that no peer has changed", got)
		}
	}
}

func TestPeerVersionChangesOnlyWhenAPeerWritesTheGroup(t *testing.T) {
	s := newDuel()
	own, peer := s.registers[0], s.registers[1]
	s.rounds(own, appendOp(t, "shared"))
	if got := s.view(own, "shared").PeerVersion; got != (acceptor.Ballot{}) {
		t.Errorf("got %v for a group that no peer has changed", got)
	}
	for range 2 {
		s.rounds(peer, appendOp(t, "shared"))
		written := s.view(own, "shared")
		s.rounds(own, appendOp(t, "shared"))
		s.view(peer, "shared")
		s.rounds(peer, appendOp(t, "other"))
		if later := s.view(own, "shared"); written.PeerVersion != written.Version || later.PeerVersion != written.Version {
			t.Errorf("got %v and then %v, want %v", written.PeerVersion, later.PeerVersion, written.Version)
		}
	}
}
