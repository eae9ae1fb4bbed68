package main

import (
	"fmt"
	"io"
	"strings"
)

// report is everything that was measured.
type report struct {
	CPUs     int
	Go       string
	Rounds   int
	Seconds  float64
	Took     string
	Sections []section
}

// section is what one part has measured.
type section struct {
	Results []result
	title   string
	tables  []table
	notes   []string
	plot    string // SVG, if the part has a chart
}

// table is a Markdown table; the first column is text, the others are numbers.
type table struct {
	title string
	head  []string
	rows  [][]string
}

func (r *report) writeMarkdown(w io.Writer) {
	fmt.Fprintf(w, "%d CPUs (%s), %s, %s. Medians of %d rounds of %.1f s, with the range in parentheses. Total time: %s.\n\n",
		r.CPUs, cpuModel(), redisVersion(), r.Go, r.Rounds, r.Seconds, r.Took)
	if others := r.disturbance(); others > quiet {
		fmt.Fprintf(w, "Other programs used up to %.1f CPUs meanwhile: measure again when the machine is quiet.\n\n", others)
	}
	for _, s := range r.Sections {
		fmt.Fprintf(w, "### %s\n\n", s.title)
		for _, t := range s.tables {
			t.write(w)
		}
		for _, n := range append(s.notes, failures(s.Results)...) {
			fmt.Fprintf(w, "%s\n\n", n)
		}
	}
}

// disturbance is the most that others used while something was measured, in CPUs.
func (r *report) disturbance() (most float64) {
	for _, s := range r.Sections {
		for _, result := range s.Results {
			most = max(most, disturbance(result.Samples))
		}
	}
	return most
}

func (t table) write(w io.Writer) {
	if t.title != "" {
		fmt.Fprintf(w, "**%s**\n\n", t.title)
	}
	fmt.Fprintf(w, "| %s |\n|---|%s\n", strings.Join(t.head, " | "), strings.Repeat("---:|", len(t.head)-1))
	for _, row := range t.rows {
		fmt.Fprintf(w, "| %s |\n", strings.Join(row, " | "))
	}
	fmt.Fprintln(w)
}

// failures says which contestants had cycles that failed.
func failures(results []result) (notes []string) {
	for i := range results {
		if n, first := results[i].failed(); n > 0 {
			notes = append(notes, fmt.Sprintf("%s, %d masters, %d callers: %d cycles FAILED, the first with %q",
				results[i].Contestant, results[i].Masters, results[i].Callers, n, first))
		}
	}
	return notes
}

// column is a number of a result, as text.
type column struct {
	head string
	cell func(*result) string
}

// columns of most tables.
var timesAndCPU = []column{
	{"cycles/s", func(r *result) string {
		s := r.of(cyclesOf)
		return fmt.Sprintf("%.0f (%.0f–%.0f)", s.median, s.least, s.most)
	}},
	{"p50 µs", func(r *result) string { return fmt.Sprintf("%.0f", r.median(p50Of)) }},
	{"p99 µs", func(r *result) string { return fmt.Sprintf("%.0f", r.median(p99Of)) }},
	{"CPU µs/cycle: proxy", func(r *result) string { return orNone("%.1f", r.median(proxyOf)) }},
	{"masters", func(r *result) string { return fmt.Sprintf("%.1f", r.median(masterOf)) }},
	{"client", func(r *result) string { return fmt.Sprintf("%.1f", r.median(clientOf)) }},
}

// orNone is a number, or a dash for one that there is not.
func orNone(format string, n float64) string {
	if n == 0 {
		return "–"
	}
	return fmt.Sprintf(format, n)
}

// tableOf is a table of results.
func tableOf(title string, results []result, columns ...column) table {
	t := table{title: title, head: []string{""}}
	for _, c := range columns {
		t.head = append(t.head, c.head)
	}
	for i := range results {
		row := []string{results[i].Contestant}
		for _, c := range columns {
			row = append(row, c.cell(&results[i]))
		}
		t.rows = append(t.rows, row)
	}
	return t
}
