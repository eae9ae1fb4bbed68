package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestMedianAndSpread(t *testing.T) {
	for _, c := range []struct {
		cycles []float64
		want   spread
	}{
		{[]float64{7}, spread{7, 7, 7}},
		{[]float64{9, 1, 2}, spread{2, 1, 9}},
		{[]float64{4, 1, 2, 9}, spread{3, 1, 9}},
	} {
		var r result
		for _, n := range c.cycles {
			r.Samples = append(r.Samples, sample{Cycles: n})
		}
		if got := r.of(cyclesOf); got != c.want {
			t.Errorf("%v: got %v, want %v", c.cycles, got, c.want)
		}
	}
}

func TestComparisonOmitsWhatWasNotMeasured(t *testing.T) {
	results := []result{roundsOf(rueidisProxy, 20, 4, 24), roundsOf(redsyncRueidis, 10, 2, 8)}
	got := comparisonTable("", []comparison{{"64", results}, {"nobody", nil}}).rows
	if want := []string{"64", "20", "8", "2.50×", "–", "0.0", "0.0", "0, 0, –"}; len(got) != 1 || !slices.Equal(got[0], want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestRoundsLastLongEnoughByDefault(t *testing.T) {
	for _, args := range []string{"", "-quick", "-targets", "-update docs"} {
		b, err := readFlags(strings.Fields(args))
		if err != nil {
			t.Fatalf("%q: %v", args, err)
		}
		if want := 1500 * time.Millisecond; b.seconds < want {
			t.Errorf("%q: got rounds of %v, want at least %v", args, b.seconds, want)
		}
	}
}

func TestOverviewComparesBothModesWithRedsync(t *testing.T) {
	of := func(name string, cycles float64) result {
		return result{Contestant: name, Masters: 3, Callers: 64, Samples: []sample{{Cycles: cycles}}}
	}
	results := []result{of(rueidisProxy, 20), of(uniqueProxy, 30), of(redsyncRueidis, 10), of(viaOne[0].name, 50)}
	got := comparisonTable("", overviewRows([][]result{results})).rows
	want := [][]string{
		{"callers: 64", "20", "10", "2.00×", "50", "0.0", "0.0", "0, 0, 0"},
		{"callers: 64, `--unique-tokens '*'`", "30", "10", "3.00×", "50", "0.0", "0.0", "0, 0, 0"},
	}
	if !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// TestRoundsThatOthersDisturbedDoNotCount: of four, the two quiet ones do.
func TestRoundsThatOthersDisturbedDoNotCount(t *testing.T) {
	others := []float64{0.7, 0.1, 0.9, 0}
	b, n := &bench{rounds: 2}, 0
	results, err := b.contest("", 3, 1, []entry{{"one", func(time.Duration) (sample, error) {
		n++
		return sample{Cycles: float64(n), Others: others[n-1], Failed: 1}, nil
	}}})
	if err != nil || n != 4 || results[0].median(cyclesOf) != 3 {
		t.Errorf("after %d rounds: %v, %v, want rounds 2 and 4", n, results, err)
	}
	if got := errorCounts(&results[0]); got != "4" {
		t.Errorf("got %s errors, want those of all 4 rounds", got)
	}
}

func TestProxySharesCoverAllRounds(t *testing.T) {
	r := &result{Samples: []sample{{ByCaller: []int{1, 0, 2, 1}}, {ByCaller: []int{3, 1, 0, 0}}}}
	if got, want := proxyShares(r, 2), "75 / 25"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestPartsAreChosenByName(t *testing.T) {
	if all, err := partsNamed(""); err != nil || len(all) != len(allParts()) {
		t.Errorf("no names: got %d parts, %v, want all", len(all), err)
	}
	if some, err := partsNamed("idle, cycles"); err != nil || len(some) != 2 || some[0].name != "idle" || some[1].name != "cycles" {
		t.Errorf("two names: got %v, %v", some, err)
	}
	if _, err := partsNamed("idle,none"); err == nil {
		t.Error("an unknown name is no error")
	}
}

func TestRedissonIsLeftOutWithoutJava(t *testing.T) {
	path := t.TempDir()
	for _, tool := range []string{"bash", "dirname"} {
		program, err := exec.LookPath(tool)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(program, filepath.Join(path, tool)); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir("..")
	t.Setenv("PATH", path)
	if err := buildRedisson(); err == nil || !strings.Contains(err.Error(), "java is not installed") {
		t.Errorf("got %v", err)
	}
}
