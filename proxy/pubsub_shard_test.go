package proxy

import (
	"fmt"
	"strings"
	"testing"

	"redlock-proxy/internal/testenv/realredis"
)

// shardedLocks has an acquire, and a release that announces itself on a shard channel, for each engine.
var shardedLocks = map[string]struct{ acquire, release string }{
	"string": {"SET lock:a t NX PX 600000", evalOf(
		"if redis.call('get',KEYS[1])~=ARGV[1] then return 0 end redis.call('del',KEYS[1]) redis.call('spublish',ARGV[2],'free') return 1", "1 lock:a t freed")},
	"hash": {"HSET lock:a owner t", evalOf(
		"if redis.call('hget',KEYS[1],'owner')~=ARGV[1] then return 0 end redis.call('del',KEYS[1]) redis.call('spublish',ARGV[2],'free') return 1", "1 lock:a t freed")},
}

func (c *testConn) wantShardMessage(channel, payload string) {
	c.t.Helper()
	c.want("*3", "$8", "smessage")
	c.wantBulk(channel)
	c.wantBulk(payload)
}

func TestReleaseWakesShardSubscribers(t *testing.T) {
	for name, proxies := range map[string]func(t *testing.T) (holders, waiters string){
		"embedded masters": func(t *testing.T) (string, string) { addr := serveEmbedded(t); return addr, addr },
		"two proxies":      func(t *testing.T) (string, string) { return twoProxies(t, threeServers(t)) },
		"client of the backend": func(t *testing.T) (string, string) {
			backend, addr := serveData(t)
			return addr, backend.Addr
		},
		"data backend": func(t *testing.T) (string, string) { _, addr := serveData(t); return addr, addr },
	} {
		t.Run(name, func(t *testing.T) {
			holders, waiters := proxies(t)
			holder, waiter, other := dial(t, holders), dial(t, waiters), dial(t, waiters)
			waiter.exchange("SSUBSCRIBE freed", "*3 $10 ssubscribe $5 freed :1")
			other.exchange("PSUBSCRIBE *", "*3")
			for _, lock := range shardedLocks {
				holder.askLine(lock.acquire)
				holder.exchange(lock.release, ":1", "EXISTS lock:a", ":0")
				waiter.wantShardMessage("freed", "free")
			}
			holder.exchange("MULTI", "+OK", "DEL lock:a", "+QUEUED", "SPUBLISH freed queued", "+QUEUED", "EXEC", "*2 :0 :")
			waiter.wantShardMessage("freed", "queued")
			holder.exchange("PUBLISH freed ordinary", ":1")
			other.want("*4", "$8", "pmessage", "$1", "*", "$5", "freed", "$8", "ordinary")
		})
	}
}

func TestShardSubscribersOfAllProxiesAreCounted(t *testing.T) {
	a, b := twoProxies(t, threeServers(t))
	for range 3 {
		dial(t, a).exchange("SSUBSCRIBE news", "*3")
	}
	dial(t, b).exchange("PUBSUB SHARDNUMSUB news", "*2 $4 news :3", "PUBSUB SHARDCHANNELS", "*1 $4 news", "SPUBLISH news 1", ":3",
		"PUBSUB NUMSUB news", "*2 $4 news :0", "PUBSUB CHANNELS", "*0", "PUBLISH news 1", ":0")
}

// To count subscribers, a master reads the names of all its shard channels.
func TestClientsAddNoShardChannelsToTheMasters(t *testing.T) {
	servers := threeServers(t)
	a, b := twoProxies(t, servers)
	subscriber := dial(t, a)
	for i := range 150 {
		subscriber.exchange(fmt.Sprint("SSUBSCRIBE room:", i), "*3")
	}
	for _, m := range servers {
		if listed := dial(t, m.Address).askLine("PUBSUB SHARDCHANNELS"); strings.Contains(listed, "room:") {
			t.Errorf("a master has the shard channels %.100q", listed)
		}
	}
	dial(t, a).exchange("SSUBSCRIBE room:1", "*3")
	dial(t, a).exchange("PSUBSCRIBE *", "*3")
	dial(t, b).exchange("SPUBLISH room:1 m", ":2", "SPUBLISH nobody m", ":0", "PUBSUB SHARDCHANNELS room:149*", "*1 $8 room:149",
		"PUBSUB SHARDCHANNELS redlock-proxy:*", "*0", "PUBSUB CHANNELS redlock-proxy:seat:shard:*", "*0")
	subscriber.wantShardMessage("room:1", "m")
}

func TestTheProxiesOwnShardChannelsAreReserved(t *testing.T) {
	c := dial(t, serveEmbedded(t))
	for _, line := range []string{
		"SSUBSCRIBE news redlock-proxy:turns", "SPUBLISH redlock-proxy:turns 1", evalOf("redis.pcall('spublish','redlock-proxy:turns',1)", "0"),
		"SUBSCRIBE redlock-proxy:seat:shard:news", "PUBLISH redlock-proxy:seat:shard:news 1", evalOf("redis.pcall('publish','redlock-proxy:seat:shard:news',1)", "0"),
	} {
		if got := c.askLine(line); !strings.HasPrefix(got, "-ERR") || !strings.Contains(got, "reserved") {
			t.Errorf("%s: got %q, want a reserved name", line, got)
		}
	}
	c.exchange("MULTI", "+OK", "SPUBLISH redlock-proxy:turns 1", "+QUEUED", "EXEC", "-")
}

func TestShardChannelsFollowTheACL(t *testing.T) {
	var cfg Config
	withUsers(t, "user default on nopass ~* &mine +@all", "user quiet on >p ~* &* +@all -spublish")(&cfg)
	_, addr := serveEmbeddedWith(t, cfg)
	const publishes = "return redis.call('spublish',ARGV[1],1)"
	dial(t, addr).exchange("SPUBLISH mine 1", ":0", evalOf(publishes, "0 mine"), ":0", "SPUBLISH theirs 1", "-NOPERM",
		evalOf(publishes, "0 theirs"), "-ERR", "SSUBSCRIBE mine theirs", "-NOPERM", "SSUBSCRIBE mine", "*3")
	dial(t, addr).exchange("AUTH quiet p", "+OK", "SPUBLISH mine 1", "-NOPERM", evalOf(publishes, "0 mine"), "-ERR")
}

func TestScriptCannotSpublishIfTheBackendHasNoShardChannels(t *testing.T) {
	_, addr := serveBackend(t, realredis.Run(t, "--rename-command", "SPUBLISH", "").Addr, patience)
	c := dial(t, addr)
	c.exchange("GET page", "$-1")
	for _, lock := range shardedLocks {
		c.askLine(lock.acquire)
		c.exchange(lock.release, "-ERR redlock-proxy: this script calls 'SPUBLISH'", "DEL lock:a", ":1")
	}
}

func TestScriptFallsBackIfTheBackendHasNoSpublish(t *testing.T) {
	_, addr := serveBackend(t, realredis.Run(t, "--rename-command", "SPUBLISH", "").Addr, patience)
	c, waiter := dial(t, addr), dial(t, addr)
	waiter.exchange("SUBSCRIBE freed", "*3 $9 subscribe $5 freed :1")
	for _, lock := range shardedLocks {
		c.askLine(lock.acquire)
		c.exchange(strings.Replace(lock.release, "redis.call('spublish',ARGV[2],'free')",
			"if type(redis.pcall('spublish',ARGV[2],'free'))=='table' then redis.call('publish',ARGV[2],'free') end", 1), ":1", "EXISTS lock:a", ":0")
		waiter.want("*3", "$7", "message", "$5", "freed", "$4", "free")
	}
}

// Kvrocks lacks only SPUBLISH.
func TestShardSubscriptionsNeedNoSpublish(t *testing.T) {
	_, addr := serveBackend(t, realredis.Run(t, "--rename-command", "SPUBLISH", "").Addr, patience)
	dial(t, addr).exchange("SSUBSCRIBE a", "*3 $10 ssubscribe $1 a :1", "SUNSUBSCRIBE a", "*3 $12 sunsubscribe $1 a :0")
}

func TestLostShardMessageIsListed(t *testing.T) {
	for reason, lose := range map[string]func(*testing.T, *realredis.Server){
		"NOPERM": func(t *testing.T, s *realredis.Server) {
			dial(t, s.Addr).exchange("ACL SETUSER default -spublish", "+OK")
		},
		"127.0.0.1": func(_ *testing.T, s *realredis.Server) { s.Kill() },
	} {
		t.Run(reason, func(t *testing.T) {
			backend, addr := serveData(t)
			lose(t, backend)
			c, lock := dial(t, addr), shardedLocks["string"]
			c.exchange(lock.acquire, "+OK", lock.release, ":1")
			eventually(t, "the lost message is listed", func() bool {
				_, row, _ := strings.Cut(c.askLine("REDLOCK FAILURES"), "spublish")
				return strings.Contains(row, "freed") && strings.Contains(row, reason)
			})
		})
	}
}

func TestReleaseWithSpublishOutlivesTheBackend(t *testing.T) {
	backend, addr := serveData(t)
	c := dial(t, addr)
	backend.Kill()
	for _, lock := range shardedLocks {
		c.askLine(lock.acquire)
		c.exchange(lock.release, ":1", "EXISTS lock:a", ":0")
	}
}

func TestShardMessageInAScriptDoesNotStopTheMove(t *testing.T) {
	wantMovable(t, releaseThat("redis.call('spublish','freed',1)"))
}
