package register

import (
	"fmt"
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
)

// rewrite returns an operation that stores the sum of all ages that it has seen.
func rewrite(ttl int64, done func(aged time.Duration, r Result)) *Op {
	return &Op{Group: []byte("g"), Alone: true, Run: func(value []byte, age time.Duration) Result {
		before, _ := time.ParseDuration(string(value))
		return Result{Write: true, Value: fmt.Append(nil, before+age), Life: redlock.Forever, TTL: ttl, Carries: true, Reply: before + age}
	}, Done: func(r Result, _ error) { done(r.Reply.(time.Duration), r) }}
}

func TestBusyValueAgesInRealTime(t *testing.T) {
	for _, ttl := range []int64{redlock.Forever, 1000} {
		s := newSim(1, rules.Off{})
		s.calm = true
		var write func()
		write = func() {
			s.registers[0].Do(rewrite(ttl, func(aged time.Duration, _ Result) {
				if aged > s.now || aged < s.now-5*time.Millisecond {
					t.Fatalf("TTL %d: the value aged by %v in %v", ttl, aged, s.now)
				}
				s.AfterFunc(0, write)
			}))
		}
		write()
		s.run(time.Second)
	}
}

func TestInheritedAgeComesOutOfTheSlack(t *testing.T) {
	const ttl = 1000
	s := newSim(1, rules.Off{})
	s.calm = true
	r := s.registers[0]
	for range 50 {
		var until time.Duration
		r.Do(rewrite(ttl, func(_ time.Duration, got Result) { until = got.Until }))
		s.run(s.now + s.between(5, 6))
		for _, m := range s.masters {
			born := time.Duration(m.records["g"].Born)*time.Microsecond - m.wall
			if latest := born + time.Millisecond + r.quorum.Slack(ttl); until == 0 || until > latest {
				t.Fatalf("the reply may be sent until %v, but %s keeps its TTL only if sent by %v", until, m.name, latest)
			}
		}
	}
}
