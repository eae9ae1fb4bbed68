package main

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func TestManualStatesAbsoluteFiguresOnce(t *testing.T) {
	full := table{head: []string{"", "÷", "cycles/s", "p99 µs"}, rows: [][]string{{"callers: 64", "1.00×", "900", "7"}}}
	measure := func(*bench) (section, error) {
		return section{tables: []table{{head: full.head, rows: slices.Clone(full.rows)}}}, nil
	}
	for name, want := range map[string]table{
		"overview": full,
		"growth":   {head: []string{"", "÷"}, rows: [][]string{{"callers: 64", "1.00×"}}},
		"cycles":   {head: full.head, rows: [][]string{}},
	} {
		s, err := manualParts([]part{{name: name, run: measure}})[0].run(&bench{})
		if err != nil || !reflect.DeepEqual(s.tables[0], want) {
			t.Errorf("%s: got %v, %v, want %v", name, s.tables, err, want)
		}
	}
}

func TestPatternsInTheManualNameNoOtherRelease(t *testing.T) {
	const release = "release 0.1.0"
	measure := func(*bench) (section, error) {
		failed := []sample{{Failed: 1, Failure: "NOQUORUM"}}
		results := []result{{Contestant: release, Samples: failed}, {Contestant: currentBuild, Samples: failed}}
		return section{tables: []table{patternTable(release)}, Results: results}, nil
	}
	s, err := manualParts([]part{{name: "patterns", run: measure}})[0].run(&bench{})
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	s.write(&text)
	const want = "|  | ÷ one Redis | peak memory of a proxy, MB |\n|---|---:|---:|\n\n" + currentBuild
	if got := text.String(); !strings.HasPrefix(got, want) || strings.Contains(got, release) {
		t.Errorf("got %q, want only the figures and errors of the current build", got)
	}
}

func TestOverviewComparesEachWorkloadWithItsOwnRedis(t *testing.T) {
	of := func(name string, cycles float64) result {
		return result{Contestant: name, Samples: []sample{{Cycles: cycles, P50: 500, P99: 2000, MasterCPU: 30}}}
	}
	results := []result{of("a on one Redis", 100), of("proxy", 50), of("b on one Redis", 40), of("proxy", 10)}
	want := [][]string{
		{"a on one Redis", "0.50", "100", "1.00×", "2.0", "–", "30", "0, 0"},
		{"proxy", "0.50", "50", "0.50×", "2.0", "–", "10", "0, 0"},
		{"b on one Redis", "0.50", "40", "1.00×", "2.0", "–", "30", "0, 0"},
		{"proxy", "0.50", "10", "0.25×", "2.0", "–", "10", "0, 0"},
	}
	if got := overviewTable(results, results).rows; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestUpdateOfOnePartKeepsTheOtherResults(t *testing.T) {
	const manual, readme = "docs/benchmarks.md", "integration/bench/README.md"
	pages := fstest.MapFS{}
	for _, page := range []string{manual, readme} {
		text, err := os.ReadFile(filepath.Join("..", "..", page))
		if err != nil {
			t.Fatal(err)
		}
		pages[page] = &fstest.MapFile{Data: text}
	}
	for name, changed := range map[string]string{"hotkey": readme, "patterns": readme, "race": readme} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, pages); err != nil {
			t.Fatal(err)
		}
		r := report{Sections: []section{{name: name, tables: []table{{head: []string{"", "new figure"}}}}}}
		if err := r.updateManual(filepath.Join(dir, "docs")); err != nil {
			t.Fatal(err)
		}
		for page, old := range pages {
			text, err := os.ReadFile(filepath.Join(dir, page))
			if err != nil {
				t.Fatal(err)
			}
			outside, block := splitBlock(string(text), name)
			if want, _ := splitBlock(string(old.Data), name); outside != want {
				t.Errorf("%s changed %s outside its block", name, page)
			}
			if got, want := strings.Contains(block, "| new figure |"), page == changed; got != want {
				t.Errorf("%s has the table of %s: got %v, want %v", page, name, got, want)
			}
		}
	}
}

// splitBlock separates a generated block from the rest of its page.
func splitBlock(page, name string) (outside, block string) {
	begin, end := markers(name)
	before, rest, _ := strings.Cut(page, begin)
	block, after, _ := strings.Cut(rest, end)
	return before + after, block
}

func TestUpdateRejectsAPartThatSharesItsBlock(t *testing.T) {
	if _, err := readFlags([]string{"-update", "docs", "-part", "hotkey,idle"}); err == nil {
		t.Error("got no error, although the update would delete the results of the other parts")
	}
}

func TestHotKeyDistancesShareOneTable(t *testing.T) {
	at := func(distance, rate string) table {
		return table{head: []string{"", distance}, rows: [][]string{{"1 proxy", rate}}}
	}
	want := table{head: []string{"", "near", "far"}, rows: [][]string{{"1 proxy", "2", "1"}}}
	if got := sideBySide([]table{at("near", "2"), at("far", "1")}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
