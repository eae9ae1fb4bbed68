package exec

import (
	"testing"
	"time"

	"redlock-proxy/internal/timing"
	"redlock-proxy/redlock"
)

type stoppedQuorum struct {
	Quorum
	now time.Duration
}

func (q stoppedQuorum) Now() time.Duration { return q.now }

func TestTimeoutRestartsOnlyAfterAnAnsweredCommand(t *testing.T) {
	const now, timeout = time.Minute, time.Second
	failure, engine := &redlock.NoQuorumError{}, &Engine{}
	engine.Times = timing.For(timeout)
	for name, c := range map[string]struct {
		earlier execution
		want    time.Duration
	}{
		"vote":            {execution{outs: []redlock.Outcome{{}}}, now + timeout},
		"failed vote":     {execution{outs: []redlock.Outcome{{Err: failure}}}, timeout},
		"proposal":        {execution{group: &proposal{}}, now + timeout},
		"failed proposal": {execution{group: &proposal{err: failure}}, timeout},
	} {
		j := &job{execution: execution{origin: origin{engine: engine}, q: stoppedQuorum{now: now}, deadline: timeout}}
		if j.Unblock(&job{execution: c.earlier}, true); j.deadline != c.want {
			t.Errorf("after a %s: got deadline %v, want %v", name, j.deadline, c.want)
		}
	}
}
