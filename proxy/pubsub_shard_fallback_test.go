package proxy

import (
	"strings"
	"testing"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/pubsub"
)

const lockChannel = "freed:{lock:a}"

// releaseEachLock acquires and releases each of shardedLocks, and expects one message for each release.
func releaseEachLock(holder, waiter *testConn) {
	for _, lock := range shardedLocks {
		holder.askLine(lock.acquire)
		holder.exchange(strings.Replace(lock.release, "freed", lockChannel, 1), ":1")
		waiter.wantShardMessage(lockChannel, "free")
	}
	holder.exchange("MULTI", "+OK", "DEL lock:a", "+QUEUED", "SPUBLISH "+lockChannel+" last", "+QUEUED", "EXEC", "*2 :0 :")
	waiter.wantShardMessage(lockChannel, "last")
}

func TestShardMessageOfAReleaseArrivesOnce(t *testing.T) {
	for name, fail := range map[string]func(*testing.T, *realredis.Server){
		"healthy": func(*testing.T, *realredis.Server) {},
		"denied": func(t *testing.T, s *realredis.Server) {
			dial(t, s.Addr).exchange("ACL SETUSER default -spublish", "+OK")
		},
		"down": func(_ *testing.T, s *realredis.Server) { s.Kill() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			backend, addr := serveData(t)
			fail(t, backend)
			waiter := dial(t, addr)
			waiter.exchange("SSUBSCRIBE "+lockChannel, "*3")
			releaseEachLock(dial(t, addr), waiter)
		})
	}
}

func TestOnlyShardChannelsOfLocksUseTheMasters(t *testing.T) {
	t.Parallel()
	_, s, addr := runData(t)
	for channel, buses := range map[string]int{"room:1": 1, "lock:a": 2, lockChannel: 2} {
		dial(t, addr).exchange("SSUBSCRIBE "+channel, "*3")
		s.hub.mu.Lock()
		subs := s.hub.topics[pubsub.Topic{Name: channel, Shard: true}].subs
		s.hub.mu.Unlock()
		if len(subs) != buses {
			t.Errorf("%s has subscriptions on %d sides, want %d", channel, len(subs), buses)
		}
	}
	dial(t, addr).exchange("PUBSUB SHARDNUMSUB lock:a", "*2 $6 lock:a :1", "SPUBLISH lock:a 1", ":1", "PUBSUB CHANNELS", "*0")
}
