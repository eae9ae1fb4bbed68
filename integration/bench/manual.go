package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

const (
	manualPartNames = "hotkey,patterns,race,overview,memory,idle,resync,cycles,baseline,overload,background,pollers,stopped,growth,delay"

	// sharedBlock names the markers around the results of all parts without a block of their own.
	sharedBlock = "results"
)

// hasOwnBlock reports whether a part's table stands between markers with the part's name,
// under a handwritten heading. Such a part can be updated alone.
func hasOwnBlock(part string) bool { return part == "hotkey" || part == "patterns" || part == "race" }

// markers returns the comments that enclose a generated block.
func markers(block string) (begin, end string) {
	return "<!-- " + block + ":begin -->\n", "<!-- " + block + ":end -->"
}

// manualParts narrows the parts to the tables shown in the manual.
func manualParts(parts []part) []part {
	narrowed := make([]part, len(parts))
	for i, p := range parts {
		narrowed[i] = part{p.name, p.title, func(b *bench) (section, error) {
			short := *b
			short.quick = true
			short.masters, short.callers = []int{3}, []int{64}
			switch p.name {
			case "cycles":
				short.masters, short.callers = []int{3, 5}, b.callers
			case "resync":
				short.rounds = 1
			case "pollers", "stopped":
				short.only = "rueidis"
			}
			s, err := p.run(&short)
			for i := range s.tables {
				for _, heading := range omittedColumns(p.name, s.tables[i]) {
					s.tables[i] = s.tables[i].without(heading)
				}
			}
			if p.name == "patterns" { // a note would list the errors of the other release
				s.Results = slices.DeleteFunc(s.Results, ofOtherBuild)
			}
			if p.name == "cycles" && err == nil {
				s.tables[0].rows = slices.DeleteFunc(s.tables[0].rows, inOverview)
			}
			return s, err
		}}
	}
	return narrowed
}

// omittedColumns lists the columns that the manual leaves out of a part's table.
// Most of them measure a load of the overview again.
func omittedColumns(part string, t table) (headings []string) {
	switch part {
	case "patterns":
		return t.head[patternColumnsInManual:]
	case "cycles":
		return []string{"redlock-proxy", "redsync", oneRedis, "proxy p99, ms", "redsync p99, ms"}
	case "stopped", "growth":
		for _, c := range timesAndCPU {
			headings = append(headings, c.head)
		}
	}
	return headings
}

// ofOtherBuild reports whether a pattern's result is that of the build used for comparison.
func ofOtherBuild(r result) bool { return r.Contestant != currentBuild && r.Contestant != oneRedis }

// inOverview reports whether a row for three masters has a load of the overview.
func inOverview(row []string) bool { return row[0] == "callers: 1" || row[0] == "callers: 64" }

// without returns the table without the column that has this heading.
func (t table) without(heading string) table {
	i := slices.Index(t.head, heading)
	if i < 0 {
		return t
	}
	narrow := table{title: t.title, head: slices.Concat(t.head[:i], t.head[i+1:]), printed: t.printed}
	for _, row := range t.rows {
		narrow.rows = append(narrow.rows, slices.Concat(row[:i], row[i+1:]))
	}
	return narrow
}

// updateManual writes the main results and the latency plot into dir, the manual's
// directory. The other results go into this package's README.
func (r *report) updateManual(dir string) error {
	benchDir := filepath.Join(dir, "..", "integration", "bench")
	plots := map[string]string{
		"delay":    filepath.Join(dir, "latency.svg"),
		"overload": filepath.Join(benchDir, "benchmarks.svg"),
	}
	manual, readme := *r, *r
	manual.Sections, readme.Sections = nil, nil
	for _, s := range r.Sections {
		if s.plot != "" {
			if err := os.WriteFile(plots[s.name], []byte(s.plot), 0o644); err != nil {
				return err
			}
		}
		if s.name == "overload" {
			s.notes = slices.Concat([]string{"![" + overloadTitle + "](benchmarks.svg)"}, s.notes)
		}
		switch s.name {
		case "overview", "memory", "idle", "resync":
			manual.Sections = append(manual.Sections, s)
		default:
			readme.Sections = append(readme.Sections, s)
		}
	}
	if err := manual.updatePage(filepath.Join(dir, "benchmarks.md")); err != nil {
		return err
	}
	return readme.updatePage(filepath.Join(benchDir, "README.md"))
}

// updatePage replaces those blocks of a Markdown file for which the report has results.
func (r *report) updatePage(path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	page := string(text)
	for block, results := range r.blocks() {
		begin, end := markers(block)
		before, rest, _ := strings.Cut(page, begin)
		_, after, found := strings.Cut(rest, end)
		if !found {
			return fmt.Errorf("%s lacks the markers %q and %q", path, begin, end)
		}
		page = before + begin + results + end + after
	}
	return os.WriteFile(path, []byte(page), 0o644)
}

// blocks returns the report as Markdown, by the name of each block.
func (r *report) blocks() map[string]string {
	blocks, shared := map[string]string{}, *r
	shared.Sections = nil
	for _, s := range r.Sections {
		if !hasOwnBlock(s.name) {
			shared.Sections = append(shared.Sections, s)
			continue
		}
		var own strings.Builder
		r.writeConditions(&own)
		s.write(&own)
		blocks[s.name] = own.String()
	}
	if len(shared.Sections) > 0 {
		var all strings.Builder
		shared.writeMarkdown(&all)
		blocks[sharedBlock] = all.String()
	}
	return blocks
}

func cpuModel() string {
	info, _ := os.ReadFile("/proc/cpuinfo") // absent outside Linux
	if m := regexp.MustCompile(`model name\s*: (.*)`).FindSubmatch(info); m != nil {
		return string(m[1])
	}
	return runtime.GOARCH
}

func redisVersion() string {
	out, _ := exec.Command("redis-server", "--version").Output()
	if m := regexp.MustCompile(`(\w+) server v=(\S+)`).FindSubmatch(out); m != nil {
		return fmt.Sprintf("%s %s", m[1], m[2])
	}
	return "unknown Redis version"
}
