package register

import (
	"runtime"
	"testing"
	"time"
	"weak"

	"redlock-proxy/redlock/internal/rules"
)

// An operation refers to its command's reply, which no limit counts once it has been delivered. The
// queue of a busy group is never empty, so the register must drop each operation when it has finished.
func TestFinishedOperationsAreNotKept(t *testing.T) {
	for name, rivalHold := range map[string]time.Duration{"own turn": 0, "joined a retry": 2 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			s := newRivals(rules.Off{})
			s.way = 5 * time.Millisecond // the later turns outlast the timers of the first
			if rivalHold > 0 {
				s.promiseRival(rivalHold)
			}
			var finished []weak.Pointer[Op]
			for range 8 * mostOps {
				op := &Op{Group: []byte("key"), Run: appendX}
				op.Done = func(_ Result, err error) {
					if err != nil {
						t.Error(err)
					}
					finished = append(finished, weak.Make(op))
				}
				s.registers[0].Do(op)
			}
			s.runUntil(func() bool { return len(finished) > 6*mostOps })
			if len(s.registers[0].groups["key"].waiting) == 0 {
				t.Fatal("no operation is waiting")
			}
			s.registers[0].tick() // it drops the turns that are over
			runtime.GC()
			kept := 0
			for _, op := range finished[:mostOps] {
				if op.Value() != nil {
					kept++
				}
			}
			if kept > 0 {
				t.Errorf("%d of %d finished operations are still in memory", kept, mostOps)
			}
			runtime.KeepAlive(s)
		})
	}
}

// A round stays in memory until every master has answered it, which a stalled master does not.
func TestStalledMasterKeepsNoReplies(t *testing.T) {
	for name, writes := range map[string]bool{"read": false, "write": true} {
		t.Run(name, func(t *testing.T) {
			s := newRivals(rules.Off{})
			s.promiseRival(0) // a read cannot rule out the rival's write, so it takes several rounds
			s.masters[2].stopped = time.Minute
			var replies []weak.Pointer[[64]byte]
			run := func(value []byte, age time.Duration) (r Result) {
				if writes {
					r = appendX(value, age)
				}
				reply := new([64]byte)
				r.Reply, replies = reply, append(replies, weak.Make(reply))
				return r
			}
			done := false
			s.registers[0].Do(&Op{Group: []byte("key"), ReadOnly: !writes, Run: run, Done: func(_ Result, err error) {
				if done = true; err != nil {
					t.Error(err)
				}
			}})
			s.runUntil(func() bool { return done })
			runtime.GC()
			for i, reply := range replies {
				if reply.Value() != nil {
					t.Errorf("the reply of run %d of %d is still in memory", i+1, len(replies))
				}
			}
			runtime.KeepAlive(s)
		})
	}
}

// Done may copy its reply to a client, which takes time. Only that copy is counted afterwards.
func TestTurnDropsEachReplyItHasHandedOut(t *testing.T) {
	s := newRivals(rules.Off{})
	var delivered []weak.Pointer[[64]byte]
	run := func([]byte, time.Duration) Result { return Result{Reply: new([64]byte)} }
	done := func(r Result, err error) {
		if err != nil {
			t.Fatal(err)
		}
		runtime.GC()
		for i, reply := range delivered {
			if reply.Value() != nil {
				t.Errorf("reply %d is still in memory when reply %d is delivered", i, len(delivered))
			}
		}
		delivered = append(delivered, weak.Make(r.Reply.(*[64]byte)))
	}
	const ops = 4 // the first has its own turn, and the others share one
	for range ops {
		s.registers[0].Do(&Op{Group: []byte("key"), ReadOnly: true, Run: run, Done: done})
	}
	s.runUntil(func() bool { return len(delivered) == ops })
}
