package register

import (
	"strconv"
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register/acceptor"
)

// appendOp adds a byte to the value of a group.
func appendOp(t *testing.T, group string) *Op {
	return &Op{Group: []byte(group), Run: func(value []byte, _ time.Duration) Result {
		return Result{Write: true, Value: append(value[:len(value):len(value)], 'x'), Life: redlock.Forever, TTL: redlock.Forever}
	}, Done: func(_ Result, err error) {
		if err != nil {
			t.Error(err)
		}
	}}
}

// rounds runs an operation, and returns the rounds that its register has sent 20 ms later.
func (s *sim) rounds(r *Register, op *Op) uint64 {
	before := r.Stats.Rounds.Load()
	r.Do(op)
	s.run(s.now + 20*time.Millisecond)
	return r.Stats.Rounds.Load() - before
}

func TestPromiseIsKeptForSeconds(t *testing.T) {
	s := newDuel()
	for _, tt := range []struct {
		after  time.Duration
		proxy  int
		rounds uint64
	}{{0, 0, 2}, {300 * time.Millisecond, 0, 1}, {4 * time.Second, 0, 1}, {promiseTrust, 0, 2}, {0, 1, 2}, {time.Second, 0, 2}} {
		s.run(s.now + tt.after)
		if got := s.rounds(s.registers[tt.proxy], appendOp(t, "key")); got != tt.rounds {
			t.Errorf("proxy %d took %d rounds after %v, want %d", tt.proxy, got, tt.after, tt.rounds)
		}
	}
	s.run(s.now + 2*promiseTrust)
	if all := &s.registers[0].ahead; all.queue.Len()+all.bytes > 0 || len(s.events) > 0 {
		t.Errorf("an idle register has %d promises of %d bytes, and %d timers run", all.queue.Len(), all.bytes, len(s.events))
	}
}

// A value lists too few changes to show that an old ballot is not among them.
func TestPromiseOvertakenByManyProxiesIsNoError(t *testing.T) {
	for name, write := range map[string]Result{"write": {Write: true, Value: []byte("x"), Life: redlock.Forever}, "deletion": {Write: true}} {
		t.Run(name, func(t *testing.T) {
			s := newDuel()
			s.rounds(s.registers[0], appendOp(t, "key"))
			stallOne(s)
			for range maxChanges {
				s.rounds(New(s.registers[1].quorum), appendOp(t, "key"))
			}
			op := appendOp(t, "key")
			write.TTL, op.Run = redlock.Forever, func([]byte, time.Duration) Result { return write }
			if got := s.rounds(s.registers[0], op); got != 2 {
				t.Errorf("took %d rounds, want 2", got)
			}
		})
	}
}

func TestPromisesAreBounded(t *testing.T) {
	for size, want := range map[int]int{0: maxPromises, maxPromiseBytes/4 - 8: 4} {
		var all promises
		record := acceptor.Record{Value: make([]byte, size)}
		for i := range maxPromises + 1 {
			all.add(&promise{group: strconv.Itoa(i), record: record})
		}
		if len(all.of) != want || all.queue.Len() != want || all.find([]byte(strconv.Itoa(maxPromises))) == nil {
			t.Errorf("%d promises of %d bytes are kept, want the newest %d", len(all.of), size, want)
		}
	}
}
