package main

import (
	"fmt"
	"slices"
	"strings"
)

// summary renders results for the manual: one row per library, with all its variants and versions.
// It leaves out the variants of which no scenario was run.
func summary(results []result) string {
	results = testedVariants(results)
	sortResults(results)
	var order []string
	families := map[string][]result{}
	for i := range results {
		key := results[i].Language + " " + words(results[i].Library)[0]
		if families[key] == nil {
			order = append(order, key)
		}
		families[key] = append(families[key], results[i])
	}
	text := "| Language | Library | Versions | Result |\n|---|---|---|---|\n"
	for _, key := range order {
		text += summaryRow(families[key])
	}
	return text
}

// testedVariants returns the results of the variants that ran at least one scenario.
func testedVariants(results []result) []result {
	tested := map[row]bool{}
	for i := range results {
		if results[i].Result != notRun {
			tested[results[i].row()] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(results), func(r result) bool { return !tested[r.row()] })
}

func words(library string) []string { return strings.Fields(strings.ReplaceAll(library, ",", "")) }

// summaryRow names every variant that differs, is refused or was not run.
func summaryRow(results []result) string {
	var libraries, versions, exceptions []string
	passed := false
	for i := range results {
		r := &results[i]
		libraries = appendNew(libraries, r.Library)
		if r.Result == pass || r.lacks() {
			versions, passed = appendNew(versions, r.Version), passed || r.Result == pass
			continue
		}
		what := r.Scenario + " " + r.Result
		if r.Result == notRun {
			what = "not run"
		}
		exceptions = appendNew(exceptions, fmt.Sprintf("%s %s: %s (%s)", r.Library, r.Version, what, strings.ReplaceAll(r.Detail, "\n", " ")))
	}
	verdict := strings.Join(exceptions, "; ")
	switch {
	case verdict == "":
		verdict = "✓"
	case passed:
		verdict = "✓ except " + verdict
	}
	return fmt.Sprintf("| %s | %s | %s | %s |\n", results[0].Language, familyName(libraries), strings.Join(versions, ", "), verdict)
}

// familyName is the words that all variants begin with, and their number.
func familyName(libraries []string) string {
	if len(libraries) == 1 {
		return libraries[0]
	}
	common := words(libraries[0])
	for _, library := range libraries[1:] {
		other, n := words(library), 0
		for n < min(len(common), len(other)) && common[n] == other[n] && common[n][0] != '(' && common[n] != "over" {
			n++
		}
		common = common[:n]
	}
	return fmt.Sprintf("%s (%d variants)", strings.Join(common, " "), len(libraries))
}

func appendNew(list []string, item string) []string {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}
