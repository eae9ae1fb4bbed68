package pipeline

import "testing"

// idleJob is a job that never finishes.
type idleJob struct{ Job }

func (idleJob) Start(bool) {}

func newPipeline() *Pipeline {
	p := new(Pipeline)
	p.Init(&Config{}, nil, nil)
	return p
}

// The reader may continue after a disconnect, and then reuses sequence numbers.
func TestDeadPipelineDoesNotDeferRestart(t *testing.T) {
	p := newPipeline()
	other, s := p.Append(0, 2), p.Append(0, 2)
	s.keys = []slotKey{{hash: 1, previous: other.seq}}
	p.dead = true
	if s.deferRestart(func() {}, false) {
		t.Error("the restart was deferred")
	}
}

// Most connections never have two commands in flight, and need no memory for key order.
func TestSequentialClientNeedsNoKeyOrder(t *testing.T) {
	p := newPipeline()
	for range 10 {
		s := p.Append(0, 2)
		s.AddKey(0, 0, []byte("k"))
		s.Submit(idleJob{}, false)
		p.advance(1)
	}
	if n := len(p.order.last); n > 0 {
		t.Errorf("the key order has %d keys", n)
	}
}
