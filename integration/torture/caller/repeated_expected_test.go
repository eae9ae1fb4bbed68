//go:build linux

package caller

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/integration/torture/linear"
	"redlock-proxy/integration/torture/stage"
	"redlock-proxy/internal/testenv/expected"
)

func TestRepeatedWriteNeedsEvidence(t *testing.T) {
	command := func(verb linear.Verb, value, reply int64, sent, arrived time.Duration) linear.Command {
		return linear.Command{Verb: verb, Value: value, Sent: sent, Arrived: arrived, Known: true, Reply: reply}
	}
	history := func(last int64) []linear.Command {
		return []linear.Command{
			command(linear.GetSet, 100, 200, 1, 9), command(linear.Get, 0, 100, 2, 3),
			command(linear.Set, 200, 1, 4, 5), command(linear.Get, 0, last, 10, 11),
		}
	}
	for name, tt := range map[string]struct {
		history    []linear.Command
		rolledBack string
		expected   int
	}{
		"rolled back":               {history(100), "100", 1},
		"another value rolled back": {history(100), "200", 0},
		"a further wrong reply":     {history(200), "100", 0},
	} {
		c := &Crew{Ledger: ledger.New()}
		c.Copied = func(string, string, time.Time) bool { return false }
		c.RolledBackFrozen = func(_, token string) bool { return token == tt.rolledBack }
		c.judgeMixed("mixed:0", tt.history)
		excused, _ := c.Ledger.Excuses.Report()
		if got, violations := len(excused), c.Ledger.Violations(); got != tt.expected || len(violations) != 1-tt.expected {
			t.Errorf("%s: got %d expected failures and the violations %v, want %d and %d", name, got, violations, tt.expected, 1-tt.expected)
		}
	}
}

func TestLateWriteWithoutATTLStillRunsTwice(t *testing.T) {
	tier.Set(t, tier.Timing) // the other commands must fit between the slow proxy's rounds
	servers := startStage(t, stage.Config{Proxies: 3, Monitor: true})
	slow, fast, freezer := servers.Proxies[0], servers.Proxies[1], servers.Proxies[2]
	do := func(p *stage.Proxy, args ...string) string {
		reply, err := harness.Do(p.Addr, args...)
		if err != nil {
			return err.Error()
		}
		return reply
	}
	if reply := do(freezer, "HSET", "other", "field", "value"); reply != ":1" { // it loads the scripts
		t.Fatal(reply)
	}
	for _, network := range slow.Networks {
		network.Delay(250 * time.Millisecond)
	}
	late := make(chan string, 1)
	go func() { late <- do(slow, "GETSET", "k", "a") }()
	if err := harness.Eventually(hangTimeout, func() error {
		if value := do(fast, "GET", "k"); value != `"a"` {
			return fmt.Errorf("GET got %s", value)
		}
		return nil
	}); err != nil {
		t.Fatalf("the first run is not visible: %v", err)
	}

	// Without its replies, this proxy freezes the key, but cannot adopt the value.
	for _, network := range freezer.Networks {
		network.LoseReplies(true)
	}
	go do(freezer, "HSET", "k", "field", "value")
	if err := harness.Eventually(hangTimeout, func() error {
		if !servers.RolledBackFrozen("k", "a") {
			return errors.New("no rollback")
		}
		return nil
	}); err != nil {
		t.Fatalf("%v; if %q is fixed, delete it", err, expected.RepeatedWrite)
	}
	freezer.Process().Kill()

	written := do(fast, "SET", "k", "b", "PX", "600000")
	if old, value := <-late, do(fast, "GET", "k"); written != "+OK" || old != `"b"` || value != `"a"` {
		t.Errorf("SET got %s, GETSET %s and GET %s; if %q is fixed, delete it", written, old, value, expected.RepeatedWrite)
	}
	if servers.RolledBackFrozen("k", "b") {
		t.Error("the recognizer accepts a value that was not rolled back")
	}
}
