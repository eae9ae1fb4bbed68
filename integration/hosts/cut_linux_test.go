package hosts

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// A tail returns what a power cut leaves of a file's unsynced bytes.
type tail func(unsynced []byte) []byte

func droppedTail([]byte) []byte { return nil }

// zeroedTail is left by storage that extends a file before it writes the data.
func zeroedTail(unsynced []byte) []byte { return make([]byte, len(unsynced)) }

// tornTail ends at a random byte.
func tornTail(random *rand.Rand) tail {
	return func(unsynced []byte) []byte { return unsynced[:random.IntN(len(unsynced))] }
}

// These patterns match unsynced bytes of an AOF.
var (
	anyCommand  = regexp.MustCompile(`\*\d+\r\n`)
	execCommand = regexp.MustCompile(`(?i)\*1\r\n\$4\r\nEXEC\r\n`)
)

// suspendWhen suspends the masters at a moment when a condition holds.
func suspendWhen(t *testing.T, masters []*master, what string, condition func() bool) {
	t.Helper()
	await(t, what, func() error {
		for _, m := range masters {
			m.Freeze() // all at once, before Suspend waits for each
		}
		for _, m := range masters {
			must(t, m.Suspend())
		}
		if condition() {
			return nil
		}
		for _, m := range masters {
			m.Thaw()
		}
		return errors.New("no such moment")
	})
}

// suspendInWrite suspends the masters at a moment when at least count of them have unsynced bytes
// that match a pattern. A power cut at another moment would be a mere restart.
func suspendInWrite(t *testing.T, masters []*master, count int, pattern *regexp.Regexp) {
	t.Helper()
	suspendWhen(t, masters, fmt.Sprintf("%d masters with unsynced bytes that match %q", count, pattern), func() bool {
		writing := 0
		for _, m := range masters {
			if pattern.Match(m.readAOF(t, harness.Unsynced)) {
				writing++
			}
		}
		return writing >= count
	})
}

// cutPower kills the masters and proxies, and replaces the masters' unsynced bytes.
func cutPower(t *testing.T, masters []*master, proxies []*proxy, remains tail) {
	t.Helper()
	// No process may react to the death of another.
	for _, m := range masters {
		m.Freeze()
	}
	for _, p := range proxies {
		must(t, p.Suspend())
	}
	for _, p := range proxies {
		p.Kill()
	}
	for _, m := range masters {
		m.Kill()
		for _, path := range m.aofFiles(t) {
			must(t, harness.LoseUnsynced(path, remains))
		}
	}
}

// bootAll starts the masters, and then the proxies.
func bootAll(t *testing.T, masters []*master, proxies []*proxy) {
	t.Helper()
	for _, m := range masters {
		m.boot(t)
	}
	for _, p := range proxies {
		p.boot(t)
	}
}
