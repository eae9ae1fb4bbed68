package main

import (
	"fmt"
	"strconv"
)

const targetPartNames = "baseline,overload,background"

// The workloads of the part baseline that have a target.
const (
	stringWorkload   = "String locks"
	redissonWorkload = "Redisson's lock, pooled, new names"
	counterWorkload  = "One counter on one connection"

	counterCallers = 300
)

// target is a measured ratio and its bound.
type target struct {
	what      string
	got, want float64
	atMost    bool // less is better
	errors    int  // of the current build
}

func (t target) met() bool {
	if t.atMost {
		return t.errors == 0 && t.got <= t.want
	}
	return t.errors == 0 && t.got >= t.want
}

// goal is a target for the ratio of one number of two builds.
type goal struct {
	target
	number func(sample) float64
}

func (w workload) goal() (goal, bool) {
	switch {
	case w.name == stringWorkload && w.callers == 64:
		return goal{target{what: "Proxy CPU per string cycle, 64 callers", want: 0.9, atMost: true}, proxyOf}, true
	case w.name == redissonWorkload:
		return goal{target{what: "Redisson's throughput, 64 pooled callers", want: 1.15}, cyclesOf}, true
	case w.name == counterWorkload:
		return goal{target{what: "Throughput of a pipelined counter", want: 10}, cyclesOf}, true
	}
	return goal{}, false
}

func (g goal) measured(current, baseline *result) target {
	t := g.target
	t.what, t.got = t.what+" ÷ "+baseline.Contestant, ratio(current, baseline, g.number)
	t.errors, _ = current.failed()
	return t
}

func targetTable(sections []section) table {
	all := table{head: []string{"", "measured", "target", "met", "errors"}}
	for _, s := range sections {
		for _, t := range s.targets {
			bound, met := "≥ ", "no"
			if t.atMost {
				bound = "≤ "
			}
			if t.met() {
				met = "yes"
			}
			all.rows = append(all.rows, []string{t.what, fmt.Sprintf("%.3g", t.got), fmt.Sprint(bound, t.want), met, strconv.Itoa(t.errors)})
		}
	}
	return all
}
