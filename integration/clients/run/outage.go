package main

import (
	"fmt"
	"strings"

	"redlock-proxy/integration/internal/harness"
)

// With -outage, the suites play one other scenario: without a quorum, a library may answer
// instead of failing only where it does so when Redis is down.

// runOutage runs that scenario.
func runOutage(suites []suite, b builder, o options, expected []expectation) error {
	scenarios = []string{"no-quorum"}
	b.env = []string{"OUTAGE=1"}
	results, problems := runAll(suites, b, o)
	sortResults(results)
	for i := range results {
		fmt.Println(&results[i])
	}
	if problems = append(problems, unexpected(results, expected)...); len(problems) > 0 {
		return fmt.Errorf("%d problems:\n  %s", len(problems), strings.Join(problems, "\n  "))
	}
	return nil
}

// victims are the plain server and a majority of the masters.
func (b *bed) victims() []*harness.Redis {
	return []*harness.Redis{b.plain, b.masters[0], b.masters[1]}
}

func (b *bed) beginOutage() error {
	for _, r := range b.victims() {
		r.Kill()
	}
	return nil
}

// endOutage restarts the servers empty. The override is safe, because the scenario is over.
func (b *bed) endOutage() error {
	for _, r := range b.victims() {
		if err := r.Start(); err != nil {
			return err
		}
	}
	return b.admit("REDLOCK", "ADMIT", "ALL", "FORCE")
}
