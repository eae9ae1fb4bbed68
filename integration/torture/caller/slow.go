//go:build linux

package caller

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"redlock-proxy/integration/torture/internal/excuse"
)

const mustNotFail = "commands that must not fail"

const (
	owned       = "owned" // the workload
	ownedTTL    = 10 * time.Second
	ownedOwners = 4

	hashLockScript = `local count = redis.call('hincrby', KEYS[1], ARGV[1], 1)
redis.call('pexpire', KEYS[1], ARGV[2])
return count`
)

// requireAnswer reports a failed command as a violation, unless its workload has TTLs below 10 s
// or the masters show the cause of an expected failure.
func (c *Crew) requireAnswer(proxy int, key string, args []string, r reply, what string) {
	if workload, _, _ := strings.Cut(key, ":"); !slices.Contains([]string{Locks, Mixed, Transactions, owned, Large}, workload) {
		return
	}
	c.tally(mustNotFail)
	c.Ledger.Excuses.Count(mustNotFail)
	switch {
	case r.known():
	case strings.Contains(r.text, "no answer in") && c.FullWindow(proxy, key, c.Ledger.Start().Add(r.sent)):
		c.Ledger.Excuses.Excuse(mustNotFail, excuse.FullWindow)
	default:
		c.Ledger.Violate(key, fmt.Sprintf("slowness failed %s after %v: %s", brief(args), (r.arrived-r.sent).Round(time.Millisecond), what))
	}
}

// runOwned uses the kinds of lock that the histories lack. Each key has one client, so each
// command has one right reply.
func (c *Crew) runOwned(ctx context.Context) {
	together(c.newCallers(owned, ownedOwners), func(i int, client *caller) {
		for ctx.Err() == nil {
			client.own(fmt.Sprintf("%s:%d", owned, i), i%2 == 0)
			client.sleep(leastPatience, mostPatience)
		}
	})
}

// own acquires, extends and releases a hash lock or a fenced lock.
func (c *caller) own(key string, hash bool) {
	proxy, token, ttl := c.proxy(), c.token(), millis(ownedTTL)
	expect := func(prefix string, args ...string) {
		if r := c.do(proxy, key, args...); r.known() && !strings.HasPrefix(r.text, prefix) {
			c.crew.Ledger.Violate(key, fmt.Sprintf("%s answered %s, want %s", brief(args), r.text, prefix))
		}
	}
	if hash {
		expect(":1", "EVAL", hashLockScript, "1", key, token, ttl)
		expect(":2", "EVAL", hashLockScript, "1", key, token, ttl)
		expect(":1", "HDEL", key, token)
		return
	}
	expect(":", "REDLOCK", "LOCK", key, token, ttl, "WAIT", ttl)
	expect(":1", extends[0](key, token, ownedTTL)...)
	expect(":1", releases[0](key, token)...)
}
