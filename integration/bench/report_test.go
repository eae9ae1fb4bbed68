package main

import (
	"errors"
	"strings"
	"testing"
)

func titled(title string) table { return table{title: title, head: []string{"", "figure"}} }

func TestEachTableIsPrintedOnceBeforeTheNextIsMeasured(t *testing.T) {
	var out strings.Builder
	printed := func(texts ...string) {
		t.Helper()
		for _, text := range texts {
			if n := strings.Count(out.String(), text); n != 1 {
				t.Errorf("got %q %d times, want once, in:\n%s", text, n, &out)
			}
		}
	}
	first := func(b *bench) (s section, err error) {
		s.tables = append(s.tables, b.print(titled("early")).without("figure"))
		printed("### First", "**early**")
		s.tables = append(s.tables, titled("last"))
		s.notes, s.targets = []string{"A note."}, []target{{what: "a goal"}}
		return s, nil
	}
	second := func(*bench) (section, error) {
		printed("**early**", "**last**", "A note.")
		return section{}, nil
	}
	b := &bench{out: &out, parts: []part{{"first", "First", first}, {"second", "Second", second}}}
	r, err := b.runParts()
	if err != nil {
		t.Fatal(err)
	}
	printed("**early**", "**last**", "### Second", "a goal")
	if manual := r.blocks()[sharedBlock]; !strings.Contains(manual, "**early**") {
		t.Errorf("the manual lacks a table that was printed early:\n%s", manual)
	}
}

func TestFailedPartPrintsWhatItHasMeasured(t *testing.T) {
	var out strings.Builder
	failure := errors.New("a server is gone")
	fail := func(*bench) (section, error) { return section{tables: []table{titled("partial")}}, failure }
	_, err := (&bench{out: &out, parts: []part{{run: fail}}}).runParts()
	if !errors.Is(err, failure) || !strings.Contains(out.String(), "**partial**") {
		t.Errorf("got %v and the output %q, want the error and the partial table", err, &out)
	}
}
