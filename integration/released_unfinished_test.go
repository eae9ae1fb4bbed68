package integration

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// The tests in this file leave unfinished work in record format 4, and let another version finish it.

// forUpgradeAndRollback runs a test from the last release to the current build, and back.
func forUpgradeAndRollback(t *testing.T, test func(t *testing.T, writer, reader string)) {
	last := releasedBinary(t, harness.LastRelease)
	for name, programs := range map[string][2]string{"upgrade": {last, binary}, "rollback": {binary, last}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, programs[0], programs[1])
		})
	}
}

func TestUpgradeAndRollbackKeepGrantIDsAndFreezes(t *testing.T) {
	t.Parallel()
	forUpgradeAndRollback(t, func(t *testing.T, writer, reader string) {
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
	})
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
	t.Parallel()
	forUpgradeAndRollback(t, func(t *testing.T, writer, reader string) {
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
		wantReplyWith(t, beside, "-NOQUORUM", "GET", "decided")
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
	})
}

// pair names two keys in different groups, which one transaction sets.
type pair int64

func (x pair) primary() string   { return fmt.Sprintf("pair:%d:a", x) }
func (x pair) secondary() string { return fmt.Sprintf("pair:%d:b", x) }

const transactionCallers = 128

// interruption holds the transactions that killed proxies have left.
type interruption struct {
	last                   atomic.Int64 // pair
	unanswered             []pair
	committed, uncommitted []pair // of those with an intent in both groups
}

// killDuringTransactions kills a proxy under load.
func (in *interruption) killDuringTransactions(t *testing.T, p *harness.Proxy) {
	unanswered, killAt := make([]pair, transactionCallers), in.last.Load()+400
	var callers sync.WaitGroup
	for i := range unanswered {
		c := dial(t, p.Addr)
		callers.Go(func() {
			for err := error(nil); err == nil; {
				time.Sleep(rand.N(50 * time.Millisecond)) // or all transactions advance in step
				x := pair(in.last.Add(1))
				if unanswered[i] = x; int64(x) == killAt {
					p.Kill()
				}
				_, err = c.Do("MSET", x.primary(), "set", x.secondary(), "set")
			}
		})
	}
	callers.Wait()
	in.unanswered = append(in.unanswered, unanswered...)
}

// classify notes the transactions whose outcome is certain. No proxy may be running.
func (in *interruption) classify(t *testing.T, m masters) {
	for _, r := range m { // a master closes a connection only after it has executed its commands
		eventually(t, soon, func() error {
			if clients := do(t, r.Addr(), "CLIENT", "LIST"); strings.Contains(clients, "name=redlock-proxy") {
				return fmt.Errorf("a proxy is connected: %s", clients)
			}
			return nil
		})
	}
	in.committed, in.uncommitted = nil, nil
	quorum := len(m)/2 + 1
	for _, x := range in.unanswered {
		if m.storing(t, x.primary(), "intent") < quorum || m.storing(t, x.secondary(), "intent") < quorum {
			continue
		}
		switch n := m.storing(t, x.primary(), "commits"); {
		case n >= quorum:
			in.committed = append(in.committed, x)
		case n == 0:
			in.uncommitted = append(in.uncommitted, x)
		}
	}
}

// storing returns on how many masters the value of a group has a field of a transaction.
func (m masters) storing(t *testing.T, group, field string) (n int) {
	for _, r := range m {
		if strings.Contains(do(t, r.Addr(), "HGET", group, "value"), `\"`+field+`\":`) {
			n++
		}
	}
	return n
}

func TestUpgradeAndRollbackFinishInterruptedTransactions(t *testing.T) {
	t.Parallel()
	forUpgradeAndRollback(t, func(t *testing.T, writer, reader string) {
		m := startMasters(t, 3)
		var in interruption
		eventually(t, soon, func() error { // where a kill lands is a matter of chance
			in.killDuringTransactions(t, startReady(t, writer, m))
			in.classify(t, m)
			if len(in.committed) == 0 || len(in.uncommitted) == 0 {
				return fmt.Errorf("got %d committed and %d uncommitted transactions, want both", len(in.committed), len(in.uncommitted))
			}
			return nil
		})
		t.Logf("%d kills left %d committed and %d uncommitted transactions", len(in.unanswered)/transactionCallers, len(in.committed), len(in.uncommitted))
		p := startReady(t, reader, m)
		for want, x := range map[string]pair{`"set"`: in.committed[0], "$-1": in.uncommitted[0]} {
			t.Run(want, func(t *testing.T) {
				t.Parallel() // each waits for the dead proxy
				c := dial(t, p.Addr)
				expect(t, c, want, "GET", x.secondary()) // only the primary has the outcome
				expect(t, c, want, "GET", x.primary())
				expect(t, c, "+OK", "MSET", x.primary(), "next", x.secondary(), "next")
				expect(t, c, `["next" "next"]`, "MGET", x.primary(), x.secondary())
			})
		}
	})
}
