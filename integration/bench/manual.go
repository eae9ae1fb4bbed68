package main

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
)

const (
	manualPartNames = "cycles,baseline,stores,redisson,transactions,pollers,stopped,idle,growth"

	resultsBegin = "<!-- results:begin -->\n"
	resultsEnd   = "<!-- results:end -->"
)

// manualParts narrows the parts to the tables shown in docs/benchmarks.md.
func manualParts(parts []part) []part {
	narrowed := make([]part, len(parts))
	for i, p := range parts {
		narrowed[i] = part{p.name, p.title, func(b *bench) (section, error) {
			short := *b
			short.quick = true
			if p.name != "cycles" && p.name != "baseline" {
				short.masters, short.callers = []int{3}, []int{64}
			}
			if p.name == "pollers" || p.name == "stopped" {
				short.only = "rueidis"
			}
			return p.run(&short)
		}}
	}
	return narrowed
}

// updatePage replaces the results between the markers of a Markdown file.
func (r *report) updatePage(path string) error {
	page, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	before, rest, _ := strings.Cut(string(page), resultsBegin)
	_, after, found := strings.Cut(rest, resultsEnd)
	if !found {
		return fmt.Errorf("%s lacks the markers %q and %q", path, resultsBegin, resultsEnd)
	}
	var results strings.Builder
	r.writeMarkdown(&results)
	return os.WriteFile(path, []byte(before+resultsBegin+results.String()+resultsEnd+after), 0o644)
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
