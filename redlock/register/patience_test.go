package register

import (
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/register/acceptor"
)

// newPatient returns three healthy masters, and proxies with the default timeout.
func newPatient(off rules.Off) *sim {
	s := newSimWith(0, 1, off)
	for len(s.masters) != 3 {
		s = newSimWith(0, s.rand.Uint64(), off)
	}
	s.calm = true
	return s
}

func appendX(value []byte, _ time.Duration) Result {
	return Result{Write: true, Value: []byte(string(value) + "x"), Life: redlock.Forever, TTL: redlock.Forever}
}

func TestQueuedOperationsWaitWhileTheirGroupProgresses(t *testing.T) {
	s := newPatient(rules.Off{})
	s.way = 300 * time.Millisecond
	served, last := 0, time.Duration(0)
	for range 25 * mostOps {
		s.registers[0].Do(&Op{Group: []byte("key"), Run: appendX, Done: func(_ Result, err error) {
			if served, last = served+1, s.now; err != nil {
				t.Fatalf("operation %d after %v: %v", served, s.now, err)
			}
		}})
	}
	s.run(time.Minute)
	if usual := s.registers[0].times.RegisterOp(); served != 25*mostOps || last < usual {
		t.Errorf("served %d in %v, want %d in more than %v", served, last, 25*mostOps, usual)
	}
}

// A write reaches only master 0, and a rival then keeps the group for eight seconds.
func TestUnfinishedWriteOutwaitsARival(t *testing.T) {
	for name, tt := range map[string]struct {
		completed, expired bool // the rival completes the write; the record then expires
		off                rules.Off
		runs               int
		fails              bool
	}{
		"overwritten":                {runs: 2},
		"completed":                  {completed: true, runs: 1},
		"completed and expired":      {completed: true, expired: true, runs: 1, fails: true},
		"applied twice without rule": {completed: true, expired: true, off: rules.Off{Traceable: true}, runs: 2},
	} {
		t.Run(name, func(t *testing.T) {
			s, runs, results := newPatient(tt.off), 0, []error(nil)
			s.registers[0].Do(&Op{Group: []byte("key"), Done: func(_ Result, err error) { results = append(results, err) }, Run: func(value []byte, age time.Duration) Result {
				if runs++; runs == 1 {
					s.promiseRival(8 * time.Second)
				}
				return appendX(value, age)
			}})
			s.run(time.Second)
			for _, m := range s.masters[1:] {
				r := m.records["key"]
				if r.Accepted.Time = r.Promised.Time; tt.completed {
					r.Value = s.masters[0].records["key"].Value
				}
			}
			if tt.expired {
				s.run(6 * time.Second)
				clear(s.masters[0].records)
				s.run(7 * time.Second)
				clear(s.masters[1].records)
				clear(s.masters[2].records)
			}
			s.run(10 * time.Second)
			if len(results) != 1 || (results[0] != nil) != tt.fails || runs != tt.runs {
				t.Errorf("got %v after %d runs, want failure %v after %d", results, runs, tt.fails, tt.runs)
			}
		})
	}
}

// promiseRival reserves the group for another proxy on all masters but the first.
func (s *sim) promiseRival(hold time.Duration) {
	ballot := acceptor.Ballot{Time: s.registers[0].last.Load() + 1000, Proxy: 1}
	for _, m := range s.masters[1:] {
		delete(m.records, "key")
		m.take("key", &acceptor.Step{Kind: acceptor.Prepare, Ballot: ballot, Life: promiseLife, Hold: hold})
	}
}

// A resync waits for late Accepts only that long, so no delay after a Prepare may extend them.
func TestAcceptEndsSoonAfterTheDeadlineOfItsPrepare(t *testing.T) {
	const ms = time.Millisecond
	for name, tt := range map[string]struct {
		timeout     time.Duration
		heals       bool
		delay, want time.Duration // from the start of the Prepare
	}{
		"prompt write":              {delay: 100 * ms, want: 1000 * ms},
		"slow write":                {delay: 900 * ms, want: 1900 * ms},
		"paused write":              {delay: 1500 * ms, want: 2000 * ms},
		"write with a set timeout":  {timeout: 5000 * ms, delay: 4500 * ms, want: 5000 * ms},
		"slow repair":               {heals: true, delay: 900 * ms, want: 1900 * ms},
		"paused repair":             {heals: true, delay: 3500 * ms, want: 2000 * ms},
		"repair with a set timeout": {timeout: 5000 * ms, heals: true, delay: 4500 * ms, want: 6000 * ms},
	} {
		s := newSimWith(tt.timeout, 1, rules.Off{})
		r := s.registers[0]
		turn := &turn{r: r, ops: []*Op{{due: time.Minute}}, freezes: true, heals: tt.heals}
		turn.until.Store(int64(s.now + r.OpTimeout))
		prepare := newRound(turn, r.quorum.NewPoll(), acceptor.Step{Kind: acceptor.Prepare})
		s.now += tt.delay
		turn.propose(prepare, &attempt{}, &state{})
		if got := turn.round.deadline - prepare.began; got != tt.want {
			t.Errorf("%s: the Accept ends after %v, want %v", name, got, tt.want)
		}
	}
}

// With a master down, the first refusal already rules a quorum of promises out.
func TestOutbidOperationsWaitWhileAMasterIsDown(t *testing.T) {
	for _, readOnly := range []bool{true, false} {
		s, op := newPatient(rules.Off{}), deniedOp(t)
		op.ReadOnly, s.masters[0].cutOff = readOnly, always
		s.promiseRival(8 * time.Second)
		answered, check := false, op.Done
		op.Done = func(r Result, err error) { answered = true; check(r, err) }
		s.registers[0].Do(op)
		for !answered && s.now < time.Minute {
			s.masters[2].stopped = s.now + 20*time.Millisecond // so it answers last
			s.run(s.now + 20*time.Millisecond + time.Microsecond)
		}
		if !answered {
			t.Errorf("read-only %v: no answer", readOnly)
		}
	}
}
