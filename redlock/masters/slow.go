package masters

import (
	"fmt"
	"strings"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/finding"
	"redlock-proxy/internal/timing"
	"redlock-proxy/redlock/health"
)

// slowness judges the members' sustained write latency against the op timeout.
type slowness struct {
	times   timing.Intervals
	need    int
	members []memberLatency
}

type memberLatency struct {
	name    string
	latency time.Duration
}

// slowness takes each member's highest latency in any database.
func (c *Cluster) slowness() slowness {
	root := c.inUse()[0]
	s := slowness{times: timing.For(c.cfg.OpTimeout)}
	_, s.need = root.quorum.Size()
	for i, addr := range c.cfg.Masters {
		m := memberLatency{name: addr.Address}
		for _, d := range c.eachInUse {
			m.latency = max(m.latency, d.reconciler.ups[i].sustainedLatency())
		}
		if root.reconciler.ups[i].snapshot().member {
			s.members = append(s.members, m)
		}
	}
	return s
}

// atLeast returns the members whose latency reaches a limit, and a clause that describes them.
func (s slowness) atLeast(limit time.Duration) (names []string, clause string) {
	var each []string
	for _, m := range s.members {
		if m.latency >= limit {
			names, each = append(names, m.name), append(each, fmt.Sprintf("%v on %s", m.latency.Round(time.Millisecond), m.name))
		}
	}
	return names, "writes take " + strings.Join(each, ", ")
}

// tooSlow is atLeast for the members whose votes can miss their round.
func (s slowness) tooSlow() (names []string, clause string) {
	names, clause = s.atLeast(s.times.FailingWrite())
	return names, fmt.Sprintf("%s, too long for --op-timeout %v", clause, s.times.Timeout())
}

// finding names the slow members. roundTrip is the least that a quorum takes to answer.
func (s slowness) finding(roundTrip time.Duration) health.Finding {
	slow, clause := s.atLeast(s.times.SlowWrite())
	if len(slow) == 0 {
		return health.Finding{}
	}
	remedy := "Check the disk, load and network of " + strings.Join(slow, ", ")
	if dropped, _ := s.atLeast(dial.AnswerTimeout); len(s.members)-len(slow) < s.need && len(s.members)-len(dropped) >= s.need {
		remedy += fmt.Sprintf(", or set --op-timeout to %v on every proxy", s.advisedTimeout())
	}
	f := health.Finding{Name: finding.Latency, Severity: health.Warning, State: "high", Action: remedy + "."}
	f.Problem = fmt.Sprintf("Latency is high for --op-timeout %v: %s.", s.times.Timeout(), clause)
	if failing, clause := s.tooSlow(); len(failing) > 0 && len(s.members)-len(failing) < s.need {
		f.Problem = "Commands can fail: " + clause + "."
		if roundTrip >= s.times.Timeout() {
			f.Severity = health.Outage
		} else if roundTrip >= s.times.FailingWrite() {
			f.Severity = health.NoNewLocks
		}
	}
	return f
}

func (s slowness) advisedTimeout() (timeout time.Duration) {
	for _, m := range s.members {
		timeout = max(timeout, s.times.TimeoutFor(m.latency))
	}
	return timeout
}
