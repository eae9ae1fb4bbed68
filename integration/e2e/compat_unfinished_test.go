package e2e

import (
	"fmt"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// The tests in this file leave unfinished work in record format 4, and let another version finish it.

// forUpgradeAndRollback runs a test from a release to the current build, and back.
func forUpgradeAndRollback(t *testing.T, commit string, test func(t *testing.T, writer, reader string)) {
	old := releasedBinary(t, commit)
	for name, programs := range map[string][2]string{"upgrade": {old, binary}, "rollback": {binary, old}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, programs[0], programs[1])
		})
	}
}

func TestUpgradeAndRollbackKeepGrantIDsAndFreezes(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	forUpgradeAndRollback(t, harness.LastRelease, keepGrantIDsAndFreezes)
}

func keepGrantIDsAndFreezes(t *testing.T, writer, reader string) {
	m := startMasters(t, 3)
	p := startReady(t, writer, m)
	waitRecords(t, m, `"format":4`)
	c := dial(t, p.Addr)
	expect(t, c, "+OK", acquire("plain", "mine", lockTTL)...)
	expect(t, c, "+OK", acquire("{tag}frozen", "first", lockTTL)...)
	expect(t, c, "+OK", "SET", "{tag}frozen", "mine", "PX", lockTTL)
	const companion = "redlock-proxy:{redlock}:g:plain"
	waitReply(t, m, ":1", "EXISTS", companion)
	waitReply(t, m, ":1", "HEXISTS", "{tag}frozen", "promised")
	waitReply(t, m, ":0", "HEXISTS", "{tag}frozen", "copy") // or a resync finds two values, and leaves a placeholder
	id := do(t, m[0].Addr(), "GET", companion)
	p.Kill()

	p = startReady(t, reader, m)
	restartAll(t, m[2:])
	waitReply(t, m, id, "GET", companion)
	waitReply(t, m, ":1", "HEXISTS", "{tag}frozen", "promised")
	waitVoting(t, p, m[2])
	m[0].Kill()
	c = dial(t, p.Addr)
	for _, key := range []string{"plain", "{tag}frozen"} {
		expect(t, c, "$-1", acquire(key, "rival", lockTTL)...)
		expect(t, c, ":1", release(key, "mine")...)
	}
	waitReply(t, m[1:], ":0", "EXISTS", companion)
}

// waitReply waits until every master gives a reply.
func waitReply(t *testing.T, m masters, want string, command ...string) {
	t.Helper()
	for _, r := range m {
		eventually(t, soon, func() error {
			if got := do(t, r.Addr(), command...); got != want {
				return fmt.Errorf("%q on %s: got %s, want %s", command, r.Addr(), got, want)
			}
			return nil
		})
	}
}

func TestUpgradeAndRollbackKeepPlaceholders(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	forUpgradeAndRollback(t, harness.LastRelease, keepPlaceholders)
}

func keepPlaceholders(t *testing.T, writer, reader string) {
	const placeholderTag = `"2"`
	m, keys := startMasters(t, 3), []string{"deleted", "decided"}
	p := startReady(t, writer, m)
	for _, key := range keys {
		expect(t, dial(t, p.Addr), "+OK", acquire(key, "mine", lockTTL)...)
		waitHeld(t, m, key, "mine")
	}
	m[2].Kill()
	for _, key := range keys { // either grant may have had the lost vote
		expect(t, dial(t, m[0].Addr()), "+OK", "SET", key, "orphan", "PX", lockTTL)
	}
	restartAll(t, m[2:])
	for _, key := range keys {
		waitReply(t, m[2:], placeholderTag, "HGET", key, "tag")
	}
	waitReply(t, m[2:], ":1", "EXISTS", membershipRecordKey)
	beside := startReady(t, reader, m)
	wantReplyWith(t, beside, "NOQUORUM ", "GET", "decided")
	p.Kill()

	c := dial(t, beside.Addr)
	expect(t, c, ":1", "DEL", "deleted")
	expect(t, c, "+OK", acquire("deleted", "next", lockTTL)...)
	const expireCopy = `if redis.call('TYPE', KEYS[1]).ok == 'string' then return redis.call('DEL', KEYS[1]) end
		return redis.call('HDEL', KEYS[1], 'copy', 'tag', 'ends') / 3` // it may have been frozen by now
	expect(t, dial(t, m[0].Addr()), ":1", "EVAL", expireCopy, "1", "decided")
	expect(t, c, "$-1", acquire("decided", "rival", lockTTL)...)
	expect(t, c, ":1", release("decided", "mine")...)
	for _, key := range keys {
		waitReply(t, m[2:], "$-1", "HGET", key, "tag")
	}
}
