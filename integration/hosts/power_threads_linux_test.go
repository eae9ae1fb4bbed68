package hosts

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
	"redlock-proxy/internal/testenv"
)

// slowFsync leaves enough time to cut the power between an early reply and the end of its fsync.
const slowFsync = 250 * time.Millisecond

// With I/O threads, Redis 8 sends some replies before their fsync, despite appendfsync always.
// A power cut then loses granted locks, so the proxies must not trust the restarted masters.
//
// Only a surviving proxy knows how long to wait. Otherwise the wait depends on the max-expiry
// watermark on the disks, whose last raise the cut can lose too. A lost lock with a longer TTL than
// any before it can then get a second holder after the wait.
func TestIOThreadsGiveNoSecondHolderAfterAPowerCut(t *testing.T) {
	tier.Set(t, tier.Power)
	t.Run("proxies survive", func(t *testing.T) { cutAfterAnEarlyReply(t, false) })
	t.Run("proxies die", func(t *testing.T) { cutAfterAnEarlyReply(t, true) })
}

func cutAfterAnEarlyReply(t *testing.T, proxiesDie bool) {
	c := startCluster(t, redis8(t), "--io-threads", "4")
	var dying []*proxy
	if proxiesDie {
		dying = c.proxies
	}
	l := &ledger{}
	must(t, c.disk.SetLatency(slowFsync))
	earliestExpiry := time.Now().Add(lockTTL)
	stop := startScatteredAcquires(t, l, c.proxies)
	unsynced := c.suspendWithUnsyncedLock(t, l)
	cutPower(t, c.masters, dying, droppedTail)
	stop()
	t.Logf("%s; no disk has %s", l, unsynced)

	must(t, c.disk.SetLatency(fsyncLatency))
	bootAll(t, c.masters, dying)
	for _, p := range c.proxies {
		p.await(t, "a decision about the restarted masters", func() bool {
			// If the max-expiry watermark was lost too, locking stops until an operator acts.
			needsOperator := strings.Contains(p.status(t), "the expiry of the locks it may have lost is unknown")
			return p.votes(t) == len(c.masters) || p.inDelayedRestart(t) || needsOperator
		})
		lost, _ := l.challenge(t, p) // errors are expected while locking has stopped
		wantNone(t, "locks with a second holder", lost)
		if !proxiesDie && !t.Failed() {
			c.wantDelayedRestartUntil(t, p, earliestExpiry)
		}
	}
}

// wantDelayedRestartUntil checks that all masters are in a delayed restart, which on average lasts until a given time.
func (c *cluster) wantDelayedRestartUntil(t *testing.T, p *proxy, until time.Time) {
	t.Helper()
	p.await(t, "a delayed restart until "+until.Format(time.RFC3339), func() bool {
		sum, err := p.Metric("redlock_proxy_master_votes_again_timestamp_seconds") // absent until the wait begins
		return err == nil && int64(sum)/int64(len(c.masters)) >= until.Unix()
	})
}

// startScatteredAcquires starts clients that acquire locks at random times. An early reply needs a
// command that arrives during the fsync of another connection's command.
func startScatteredAcquires(t *testing.T, l *ledger, proxies []*proxy) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	seeds := testenv.Rand(t)
	for i := range 16 {
		random := rand.New(rand.NewPCG(seeds.Uint64(), 0))
		r := &route{addr: proxies[i%len(proxies)].Addr}
		clients.Go(func() {
			defer r.disconnect()
			for ctx.Err() == nil {
				_ = r.run(hold(stringLock), l) // only grants matter
				pauseUpTo(2*slowFsync, random)
			}
		})
	}
	stop = func() {
		cancel()
		clients.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// suspendWithUnsyncedLock suspends the masters at a moment when a granted lock is on no disk, and returns that lock.
func (c *cluster) suspendWithUnsyncedLock(t *testing.T, l *ledger) (found lock) {
	t.Helper()
	suspendWhen(t, c.masters, "a reply before its fsync", func() bool {
		var durable []byte
		for _, m := range c.masters {
			durable = append(durable, m.readAOF(t, harness.Synced)...)
		}
		held := l.heldLocks()
		i := slices.IndexFunc(held, func(h lock) bool { return !bytes.Contains(durable, []byte("\r\n"+h.key+"\r\n")) })
		if i >= 0 {
			found = held[i]
		}
		return i >= 0
	})
	return found
}
