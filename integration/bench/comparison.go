package main

import (
	"fmt"
	"strconv"
	"strings"
)

// comparison is what was measured of everybody under one load, for a reader who
// has no time: one row of a table. The first result is that of a client through
// redlock-proxy.
type comparison struct {
	what    string
	results []result
}

const errorsOfThree = "errors: proxy, redsync, Redis"

func comparisonTable(title string, rows []comparison) table {
	t := table{title: title, head: []string{"", "redlock-proxy", "redsync", "proxy ÷ redsync", "one Redis", "proxy p99, ms", "redsync p99, ms", errorsOfThree}}
	for _, row := range rows {
		if len(row.results) == 0 || rivals[row.results[0].Contestant] == "" {
			continue // -only has left it out
		}
		ours := &row.results[0]
		of := func(contestant string) *result { return find(row.results, contestant, ours.Masters, ours.Callers) }
		driver, _, _ := strings.Cut(ours.Contestant, "redlock-proxy")
		theirs, one := of(rivals[ours.Contestant]), of(driver+"one Redis")
		t.rows = append(t.rows, []string{row.what, perSecond(ours), perSecond(theirs), times(ours, theirs, cyclesOf), perSecond(one), slowest(ours), slowest(theirs), errorCounts(ours, theirs, one)})
	}
	return t
}

// times formats the ratio of a number of two results, with a dash if b is nil or its number is 0.
func times(a, b *result, number func(sample) float64) string {
	if b == nil || b.median(number) == 0 {
		return "–"
	}
	return fmt.Sprintf("%.2f×", ratio(a, b, number))
}

func perSecond(r *result) string {
	if r == nil {
		return "–"
	}
	return figure(r.median(cyclesOf))
}

func slowest(r *result) string {
	if r == nil {
		return "–"
	}
	return strconv.FormatFloat(r.median(p99Of)/1000, 'f', 1, 64)
}
