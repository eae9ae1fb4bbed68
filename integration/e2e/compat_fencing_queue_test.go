package e2e

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// The queue removes a name's last fencing token. Its next token must still be larger.
func TestForgottenFencingTokensBindTheLastRelease(t *testing.T) {
	tier.Set(t, tier.Slow)
	t.Parallel()
	const own = "redlock-proxy:{redlock}:"
	m := startMastersWithACL(t, documentedMasterACL(t))
	login := []string{"--masters-username", "redlock", "--masters-password", "secret"}
	released := releasedBinary(t, harness.LastRelease)
	proxies := []*harness.Proxy{startReady(t, binary, m, login...), startReady(t, released, m, login...)}
	current, old := dial(t, proxies[0].Addr), dial(t, proxies[1].Addr)
	onMasters := func(want string, args ...string) {
		for _, r := range m {
			expect(t, dial(t, r.Addr()), want, args...)
		}
	}

	// Tokens from a day ahead, as if the masters' clocks had been set back since.
	onMasters("+OK", "SET", own+"fence floor", fmt.Sprint(time.Now().Add(24*time.Hour).UnixMicro()))
	first, second := fenceOnce(t, current, "first"), fenceOnce(t, current, "second")
	onMasters(":1", "DEL", own+"fence floor")

	eventually(t, time.Minute, func() error { // a lagging master misses names, and queues them in a later pass
		fenceManyNames(t, current, 1200)
		for _, r := range m {
			if queued, _ := strconv.Atoi(strings.Trim(do(t, r.Addr(), "HGET", own+"fence queue", "tail"), `"`)); queued < 1100 {
				return fmt.Errorf("%s has queued only %d names", r.Addr(), queued)
			}
		}
		return nil
	})
	onMasters(":0", "EXISTS", own+"fence:first", own+"fence:second")
	onMasters("[]", "ACL", "LOG")
	if got := fenceOnce(t, old, "first"); got <= first {
		t.Errorf("got the token %d after %d", got, first)
	}

	for _, r := range m {
		restartAll(t, masters{r})
		awaitReplyAt(t, ":1", r.Addr(), "EXISTS", membershipRecordKey)
		for _, p := range proxies {
			waitVoting(t, p, r)
		}
	}
	if got := fenceOnce(t, old, "second"); got <= second {
		t.Errorf("after a resync of every master: got the token %d after %d", got, second)
	}
}

// fenceOnce acquires and releases a lock, and returns its fencing token.
func fenceOnce(t *testing.T, c *harness.Conn, key string) int64 {
	t.Helper()
	reply := on(t, c, "REDLOCK", "LOCK", key, "mine", "60000")
	token, err := strconv.ParseInt(strings.TrimPrefix(reply, ":"), 10, 64)
	if err != nil {
		t.Fatalf("REDLOCK LOCK %s: %s", key, reply)
	}
	expect(t, c, ":1", release(key, "mine")...)
	return token
}

// fenceManyNames is fenceOnce for n names, in pipelines.
func fenceManyNames(t *testing.T, c *harness.Conn, n int) {
	t.Helper()
	const atOnce = 20
	for from := 0; from < n; from += atOnce {
		for _, command := range []func(key string) []string{
			func(key string) []string { return []string{"REDLOCK", "LOCK", key, "mine", "60000"} },
			func(key string) []string { return release(key, "mine") },
		} {
			for i := range atOnce {
				c.Queue(command(fmt.Sprint("order:", from+i))...)
			}
			if err := c.Flush(); err != nil {
				t.Fatal(err)
			}
			for range atOnce {
				if reply, err := c.Read(); err != nil || reply[0] != ':' || reply == ":0" {
					t.Fatalf("got %s, %v; want a positive integer", reply, err)
				}
			}
		}
	}
}
