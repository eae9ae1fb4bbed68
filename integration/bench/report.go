package main

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

// report is everything that was measured.
type report struct {
	Rounds   int
	Seconds  float64
	Sections []section
	flags    []string // of the proxy
}

// section is what one part has measured.
type section struct {
	Results     []result
	name, title string
	targets     []target
	tables      []table
	notes       []string
	plot        string // SVG, if the part has a chart
}

// table is a Markdown table; the first column is text, the others are numbers.
type table struct {
	title string
	head  []string
	rows  [][]string

	printed bool // by [bench.print], before its part ended
}

// print writes a finished table at once, and returns it marked as printed. A part calls it
// for each table after which it measures more; [bench.runParts] prints the others.
func (b *bench) print(t table) table {
	t.write(b.out)
	t.printed = true
	return t
}

// unprinted returns the section without the tables that its part has printed.
func (s section) unprinted() section {
	s.tables = slices.DeleteFunc(slices.Clone(s.tables), func(t table) bool { return t.printed })
	return s
}

func (r *report) writeMarkdown(w io.Writer) {
	r.writeConditions(w)
	r.writeTargets(w)
	for _, s := range r.Sections {
		fmt.Fprintf(w, "### %s\n\n", s.title)
		s.write(w)
	}
}

func (r *report) writeTargets(w io.Writer) {
	if t := targetTable(r.Sections); len(t.rows) > 0 {
		fmt.Fprint(w, "### Targets\n\n")
		t.write(w)
	}
}

// writeConditions describes the machine and the rounds.
func (r *report) writeConditions(w io.Writer) {
	flags := "default flags"
	if len(r.flags) > 0 {
		flags = "`" + strings.Join(r.flags, " ") + "`"
	}
	fmt.Fprintf(w, "%d CPUs (%s), %s, %s, %s. Unless stated otherwise, medians of %d runs of %.1f s.\n\n",
		runtime.NumCPU(), cpuModel(), redisVersion(), runtime.Version(), flags, r.Rounds, r.Seconds)
}

// write prints the section's tables and notes, without its title.
func (s section) write(w io.Writer) {
	for _, t := range s.tables {
		t.write(w)
	}
	for _, n := range append(s.notes, failures(s.Results)...) {
		fmt.Fprintf(w, "%s\n\n", n)
	}
	if others := s.disturbance(); others > quiet {
		fmt.Fprintf(w, "Other processes, including the servers of other rows, used up to %.1f CPUs in a run.\n\n", others)
	}
}

// disturbance is the most that others used while something was measured, in CPUs.
func (s section) disturbance() (most float64) {
	for _, result := range s.Results {
		most = max(most, disturbance(result.Samples))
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
			notes = append(notes, fmt.Sprintf("%s, %d masters, %d callers: %d cycles FAILED, the first with %.100q",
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
		return fmt.Sprintf("%s (%s–%s)", figure(s.median), figure(s.least), figure(s.most))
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

// errorCounts lists the failed cycles of some results, with a dash for nil.
func errorCounts(results ...*result) string {
	counts := make([]string, len(results))
	for i, r := range results {
		if counts[i] = "–"; r != nil {
			n, _ := r.failed()
			counts[i] = strconv.Itoa(n)
		}
	}
	return strings.Join(counts, ", ")
}

// tableOf is a table of results. Its last column counts the errors.
func tableOf(title string, results []result, columns ...column) table {
	columns = append(slices.Clip(columns), column{"errors", func(r *result) string { return errorCounts(r) }})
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
