package status

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/membership"
)

// masterView is a master on the status page.
type masterView struct {
	Name, State, For, Latency string
	Tone                      string // works, heals or fault
	Reason, Remedy            string // in a sentence each
	More                      string // for who wants to know more
	Line                      string // its latency over time
	Gaps                      []gap  // when it did not vote
}

// gap is a part of a chart from left to right.
type gap struct{ X, Width int }

// The size of the chart of a master's latency, in its own units.
const latencyWidth, latencyHeight = 2 * (historyLength - 1), 32

func (p *view) showMasters(locks Locks, v health.Verdict, samples []sample) {
	grant, reports := 0, locks.Report()
	for _, r := range reports {
		if r.Locks() {
			grant++
		}
		m := viewMaster(&r, samples)
		if sharedReason(&r, reports, v) {
			m.Reason, m.Remedy = "", ""
		}
		p.Masters = append(p.Masters, m)
	}
	p.QuorumName = locks.Name()
	if q, err := locks.DB(0); err == nil {
		masters, need := q.Size()
		p.QuorumSize = fmt.Sprintf("(needs %d of %d masters)", need, masters)
		p.Quorum = fmt.Sprintf("%d of %d vote on new locks; the quorum is %d.", grant, masters, need)
	}
}

func viewMaster(r *health.Master, samples []sample) masterView {
	m := masterView{Name: r.Name, State: r.State, Tone: "works", Reason: asSentence(cmp.Or(r.Refuses, r.Reason)), Remedy: asSentence(r.Remedy())}
	switch {
	case m.Remedy != "":
		m.Tone = "fault"
	case r.Cause != membership.NoCause:
		m.Tone = "heals"
	}
	switch r.Cause {
	case membership.Waits, membership.FirstStart, membership.ChecksBackend:
		m.State = "up, waiting"
	case membership.RefusesLocks:
		m.State = "rejects new locks"
	case membership.RefusesWrites:
		m.State = "rejects writes"
	}
	if r.For >= time.Second {
		m.For = " for " + wholeSeconds(r.For)
	}
	if r.VotesIn > 0 {
		m.Reason += " It votes again in at most " + wholeSeconds(r.VotesIn) + "."
	}
	if r.Votes && r.Latency > 0 {
		m.Latency = milliseconds(r.Latency)
	}
	more := []string{cmp.Or(r.Server, "never connected")}
	if r.WriteLatency > 0 {
		more = append(more, "writes take "+milliseconds(r.WriteLatency))
	}
	if r.Memory.Used > 0 {
		more = append(more, "memory "+r.Memory.String())
	}
	if r.Queue > 0 {
		more = append(more, fmt.Sprintf("%d commands queued", r.Queue))
	}
	if r.Owed > 0 {
		more = append(more, owed(r))
	}
	if r.Clock.Known && r.Clock.Offset.Abs() >= time.Second {
		more = append(more, "clock offset "+shortTime(r.Clock.Offset.Abs()))
	}
	m.More = strings.Join(more, " · ")
	m.drawLatency(r.Name, samples)
	return m
}

// drawLatency draws how long the master took to answer, up to 10 ms or the longest.
func (m *masterView) drawLatency(name string, samples []sample) {
	most := 10 * time.Millisecond
	for i := range samples {
		most = max(most, samples[i].masters[name])
	}
	values := make([]float64, len(samples))
	for i := range samples {
		took, voted := samples[i].masters[name]
		values[i] = float64(took) / float64(most)
		if !voted {
			values[i] = math.NaN()
			m.addGap(latencyWidth-2*(len(samples)-i), 2)
		}
	}
	m.Line = linePath(values, latencyWidth, latencyHeight)
}

func (m *masterView) addGap(x, width int) {
	if last := len(m.Gaps) - 1; last >= 0 && m.Gaps[last].X+m.Gaps[last].Width == x {
		m.Gaps[last].Width += width
		return
	}
	m.Gaps = append(m.Gaps, gap{x, width})
}

// asSentence begins with a capital and ends with a full stop.
func asSentence(s string) string {
	if s == "" {
		return ""
	}
	first, size := utf8.DecodeRuneInString(s)
	return string(unicode.ToUpper(first)) + s[size:] + "."
}
