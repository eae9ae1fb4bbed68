//go:build linux

package main

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// expectedFailure allows one test to fail on the proxy with one message.
type expectedFailure struct {
	test       string
	message    string // a regular expression for the whole message
	why        string
	onRedisToo bool // the excuse holds only if Redis gives that message too
}

func (e expectedFailure) matches(message string) bool {
	return regexp.MustCompile("^(?:" + e.message + ")$").MatchString(message)
}

// outcome is the result of a suite's tests on one server.
type outcome struct {
	passed []string
	failed map[string]string // message by test
	output string
}

var (
	// ended matches a result of go test, pytest or our own suites. Only pytest's has the message.
	ended = regexp.MustCompile(`^(?:--- )?(PASS|FAIL|ERROR)(?:ED)?:? (\S+)(?:.*? - (.*))?`)
	// running matches the line with which go test introduces the log of a test or its subtests.
	running = regexp.MustCompile(`^=== (?:RUN|CONT|NAME) +([^/\s]*)`)
)

func parseOutcome(output string) outcome {
	o := outcome{failed: map[string]string{}, output: output}
	current, messages := "", map[string][]string{}
	for line := range strings.Lines(output) {
		if m := running.FindStringSubmatch(line); m != nil {
			current = m[1]
		} else if m := ended.FindStringSubmatch(line); m != nil && m[1] == "PASS" {
			o.passed = append(o.passed, m[2])
		} else if m != nil {
			messages[m[2]] = append(messages[m[2]], m[3])
			o.failed[m[2]] = strings.TrimSpace(strings.Join(messages[m[2]], "\n"))
		} else if strings.HasPrefix(line, "    ") {
			messages[current] = append(messages[current], strings.TrimSpace(line))
		}
	}
	return o
}

// judge compares the proxy's outcome with the expected failures. A test that has a result
// on Redis must have one on the proxy.
func (r *report) judge() {
	for _, test := range slices.Sorted(maps.Keys(r.proxy.failed)) {
		message := r.proxy.failed[test]
		i := slices.IndexFunc(r.expected, func(e expectedFailure) bool {
			return e.test == test && e.matches(message) && (!e.onRedisToo || e.matches(r.plain.failed[test]))
		})
		if i < 0 || message == "" {
			r.unexpected = append(r.unexpected, fmt.Sprintf("%s fails on the proxy: %q", test, message))
		} else if why := r.expected[i].why; !slices.Contains(r.reasons, why) {
			r.reasons = append(r.reasons, why)
		}
	}
	for _, test := range slices.Concat(r.plain.passed, slices.Sorted(maps.Keys(r.plain.failed))) {
		if _, failed := r.proxy.failed[test]; !failed && !slices.Contains(r.proxy.passed, test) {
			r.unexpected = append(r.unexpected, test+" has no result on the proxy")
		}
	}
}
