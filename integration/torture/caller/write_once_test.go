//go:build linux

package caller

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
	"redlock-proxy/integration/torture/stage"
)

// replyOf returns the reply to a command, or the text of the error that prevented it.
func replyOf(addr string, args ...string) string {
	reply, err := harness.Do(addr, args...)
	if err != nil {
		return err.Error()
	}
	return reply
}

func TestSlowWriteWithoutATTLRunsOnce(t *testing.T) {
	tier.Set(t, tier.Timing) // the other commands must fit between the slow proxy's rounds
	servers := startStage(t, stage.Config{Proxies: 3})
	slow, fast, freezer := servers.Proxies[0], servers.Proxies[1], servers.Proxies[2]
	if reply := replyOf(freezer.Addr, "HSET", "other", "field", "value"); reply != ":1" { // it loads the scripts
		t.Fatal(reply)
	}
	for _, network := range slow.Networks {
		network.Delay(250 * time.Millisecond)
	}
	late := make(chan string, 1)
	go func() { late <- replyOf(slow.Addr, "GETSET", "k", "a") }()
	if err := harness.Eventually(hangTimeout, func() error {
		if value := replyOf(fast.Addr, "GET", "k"); value != `"a"` {
			return fmt.Errorf("GET got %s", value)
		}
		return nil
	}); err != nil {
		t.Fatalf("the write is not visible: %v", err)
	}

	// Without its replies, this proxy freezes the key, but cannot adopt the value.
	for _, network := range freezer.Networks {
		network.LoseReplies(true)
	}
	go replyOf(freezer.Addr, "HSET", "k", "field", "value")
	if err := harness.Eventually(hangTimeout, func() error {
		rolledBack := replyOf(servers.Masters[0].Server().Addr(), "HEXISTS", "k", "copy") == ":0"
		if len(late) == 0 && !rolledBack {
			return errors.New("GETSET has neither replied nor been rolled back")
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	freezer.Process().Kill()

	written := replyOf(fast.Addr, "SET", "k", "b", "PX", "600000")
	if old, value := <-late, replyOf(fast.Addr, "GET", "k"); written != "+OK" || old != "$-1" || value != `"b"` {
		t.Errorf("SET got %s, GETSET %s and GET %s; want OK, nil and the value of SET", written, old, value)
	}
}
