package proxy

import (
	"crypto/sha1"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	direct "redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/masters"
	"redlock-proxy/redlock/membership"
)

const prefixedAcquire = `return redis.call('set','lock:'..KEYS[1],ARGV[1],'NX','EX',60)`

func evalOf(script, args string) string { return `EVAL "` + script + `" ` + args }

func evalSHAOf(script, args string) string {
	return fmt.Sprintf("EVALSHA %x %s", sha1.Sum([]byte(script)), args)
}

// exchange takes pairs of a command and the beginning of its reply, with spaces for line ends.
func (c *testConn) exchange(pairs ...string) {
	c.t.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		c.send(pair[0])
		if got, err := realredis.ReadReply(c.r); err != nil || !strings.HasPrefix(strings.ReplaceAll(got, "\r\n", " "), pair[1]) {
			c.t.Fatalf("%.200s: got %.200q, %v; want %q", pair[0], got, err, pair[1])
		}
	}
}

func TestBothSidesReplyLikeOneRedis(t *testing.T) {
	plain := realredis.Run(t, "--databases", "32")
	_, addr := serveBackend(t, realredis.Run(t, "--databases", "32").Addr, patience)
	server := identify(t, plain.Addr)
	const taken = "SET lock:a u NX EX 60"
	for name, lines := range testenv.Sorted(map[string][]string{
		"several keys": {"SET lock:a t NX EX 60", "SET a 1", "HSET lock:h f 1", "MGET lock:a a lock:h b lock:a", "EXISTS a lock:a a lock:h b", "TOUCH a lock:a", "UNLINK lock:h b", "DEL a lock:a", "MGET a lock:a"},
		"large values": {"SETRANGE a 300000 x", "SET lock:a t NX EX 60", "MGET a lock:a a lock:b"},
		"listing":      {"SET lock:a t NX EX 60", "SET b 1", "KEYS lock:*", "KEYS *a", "KEYS b*", "SCAN 0 MATCH *a", "SCAN 0 MATCH lock:* TYPE hash", "SCAN 0 COUNT 0", "SCAN x", "SCAN 0 MATCH", "KEYS"},
		"tagged lock":  {"SET x{lock:a} t NX EX 60", "KEYS x*", "DEL x{lock:a}"},
		"derived lock": {evalOf(prefixedAcquire, "1 a t"), taken, evalSHAOf(prefixedAcquire, "1 a u"), "MULTI", evalOf(prefixedAcquire, "1 b t"), "EXEC", "GET lock:b"},
		"derived hash": {evalOf(`return redis.call('hincrby',ARGV[1]..KEYS[1],'f',1)`, "1 h lock:"), "HGET lock:h f", "DEL lock:h"},
		"evaluator":    {evalOf(`return redis.call(unpack({'set',table.concat({'lock',KEYS[1]},':'),'t','NX','EX',60}))`, "1 a"), taken},
		"unused keys":  {taken, evalOf(`return redis.call('get',KEYS[1])==KEYS[2]`, "2 lock:a u"), evalOf(`return redis.call('set',KEYS[2],KEYS[1])`, "2 lock:a b"), "GET b"},
		"lock as text": {evalOf(`return redis.call('set','a',ARGV[1])`, "0 lock:a"), "GET a"},
		"no script":    {"MULTI", evalSHAOf("unknown", "1 a"), "INCR a", "EXEC"},
		"SELECT in MULTI": {
			"MULTI", "SET a 0", "SELECT 2", "SET a 2", "SELECT 99", "SELECT x", "EXEC", "GET a", "MULTI", "SELECT 3", "EXEC", "SELECT 2", "DEL a", "SELECT 0",
			"MULTI", "SELECT 2", "DISCARD", "GET a", "WATCH a", "INCR a", "MULTI", "SELECT 2", "EXEC", "GET a", "MULTI", "SELECT 2", "SELECT", "EXEC", "GET a",
		},
		"high database":  {"SELECT 31", "SET a 1", "SELECT 32", "KEYS *", "SELECT 0", "GET a", "SELECT 31", "DEL a", "SELECT 0"},
		"shard channels": {"SSUBSCRIBE", "SUBSCRIBE a", "SSUBSCRIBE a lock:b", "PSUBSCRIBE c", "PING", "SUNSUBSCRIBE a", "UNSUBSCRIBE", "PUNSUBSCRIBE", "SUNSUBSCRIBE", "SUNSUBSCRIBE"},
	}) {
		t.Run(name, func(t *testing.T) {
			for _, hello := range []string{"HELLO 2", "HELLO 3"} {
				all := slices.Concat([]string{hello}, lines, []string{"DEL a b", "DEL lock:a lock:b"})
				want := afterHello(t, sayAll(t, plain.Addr, all...))
				if got := afterHello(t, sayAll(t, addr, all...)); got != server.Reconcile(got, want) || got == "" {
					t.Errorf("%s:\n got %.600q\nwant %.600q", hello, got, want)
				}
			}
		})
	}
	dial(t, addr).exchange(
		evalOf(`redis.call('incr',KEYS[1]) return redis.call('del','lock:'..KEYS[1])`, "1 a"), "-ERR redlock-proxy: by --lock-keys",
		"MULTI", "+OK", "DEL a lock:a", "-ERR redlock-proxy: by --lock-keys", "EXEC", "-EXECABORT",
		"SELECT 16", "+OK", taken, "-ERR DB index is out of range for lock keys")
}

func TestScanPagesThroughBothSides(t *testing.T) {
	t.Parallel()
	const each = 3000
	master, backend := realredis.Run(t), realredis.Run(t)
	s, addr := serveBackend(t, backend.Addr, patience, func(c *Config) {
		locks, err := masters.Open(masters.Config{Masters: []masters.Addr{{Address: master.Addr}}, OpTimeout: opTimeout, Logger: c.Logger})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(locks.Close)
		c.Locks = locks
	})
	eventually(t, "locks are served", func() bool { return sayAll(t, addr, "GET lock:a") == "$-1\r\n" })
	const fill = `for i=1,ARGV[2] do redis.call('set',ARGV[1]..i,'t','EX',600) end`
	master.Must(evalOf(fill, fmt.Sprint("0 lock: ", each)))
	backend.Must(evalOf(fill, fmt.Sprint("0 cache: ", each)))
	c, seen := realredis.Dial(t, addr, 2), map[string]bool{}
	for cursor, first := "0", true; first || cursor != "0"; first = false {
		page, _ := direct.Cut(c.Do([]string{"SCAN", cursor, "COUNT", "500"})[0])
		if page.N != 2 || page.Elements()[0].Int() >= 1<<53 {
			t.Fatalf("got %.100s", page)
		}
		cursor = page.Elements()[0].Text
		for _, key := range page.Elements()[1].Elements() {
			seen[key.Text] = true
		}
	}
	if len(seen) != 2*each {
		t.Errorf("got %d keys, want %d", len(seen), 2*each)
	}
	master.Kill()
	dial(t, addr).exchange("KEYS cache:1", "*1 $7 cache:1", "KEYS *", "-NOQUORUM")
	eventually(t, "the migration phase is stale", func() bool { return s.moves.IsOver(s.moves.Present()) })
	dial(t, addr).exchange("KEYS cache:1", "*1 $7 cache:1", "DEL cache:1 lock:1", "-NOQUORUM")
}

func TestScriptsLoadedThroughAnotherProxy(t *testing.T) {
	const counter = `return redis.call('incr',KEYS[1])`
	redis := realredis.Run(t)
	_, first := serveBackend(t, redis.Addr, patience)
	_, second := serveBackend(t, redis.Addr, patience)
	dial(t, first).exchange(`SCRIPT LOAD "`+counter+`"`, "$40", `SCRIPT LOAD "`+prefixedAcquire+`"`, "$40", evalSHAOf(prefixedAcquire, "1 a t"), "+OK")
	dial(t, second).exchange(evalSHAOf(counter, "1 n"), ":1", evalSHAOf(prefixedAcquire, "1 a u"), "-NOSCRIPT",
		"MULTI", "+OK", evalSHAOf(prefixedAcquire, "1 a u"), "+QUEUED", "EXEC", "*1 -NOSCRIPT")
	if redis.Must("EXISTS lock:a") != ":0" {
		t.Error("the data backend granted the lock")
	}
}

func TestBothSidesDuringMigration(t *testing.T) {
	_, addr, begin := runPlaced(t)
	c := dial(t, addr)
	begin(membership.OnData)
	c.exchange(evalOf(prefixedAcquire, "1 a t"), "+OK", "SET a 1", "+OK", "EXISTS a lock:a", ":2")
	c.exchange(evalOf(prefixedAcquire, "1 lock:x t"), "+OK")
	begin(membership.ToMasters)
	c.exchange(evalOf(prefixedAcquire, "1 lock:x u"), "$-1", "DEL lock:lock:x", ":1")
	c.exchange(evalOf(prefixedAcquire, "1 a u"), "$-1", evalOf(prefixedAcquire, "1 b u"), "+OK", "KEYS lock:*", "*2",
		"MGET a lock:a", "*2 $1 1 $1 t", "EXISTS a lock:b", ":2", "DEL a lock:a", ":2")
	begin(4 + membership.ToData)
	c.exchange(evalOf(prefixedAcquire, "1 b v"), "$-1", evalOf(prefixedAcquire, "1 a v"), "+OK", "MGET a lock:a", "*2 $-1 $1 v", "DEL a lock:b", ":1")
}

func TestSplitDeleteKeepsTheLockIfDataFails(t *testing.T) {
	redis, addr := serveData(t)
	redis.Must("ACL SETUSER default -del")
	dial(t, addr).exchange("SET lock:a t NX EX 60", "+OK", "DEL lock:a a", "-NOPERM", "EXISTS lock:a", ":1")
}

func TestSplitReadIsInvalidated(t *testing.T) {
	_, addr := serveData(t)
	c := dial(t, addr)
	c.exchange("HELLO 3", "%", "CLIENT TRACKING ON OPTIN", "+OK", "CLIENT CACHING YES", "+OK", "MGET a lock:a", "*2 _ _")
	c.want(">2", "$10", "invalidate", "*2", "$1", "a", "$6", "lock:a")
}

func TestShardChannelsUseTheBackend(t *testing.T) {
	_, addr := serveData(t)
	a, b := dial(t, addr), dial(t, addr)
	a.exchange("SSUBSCRIBE lock:c", "*3 $10 ssubscribe")
	b.exchange("SSUBSCRIBE lock:c", "*3 $10 ssubscribe")
	dial(t, addr).exchange("PUBLISH lock:c no", ":0", "SPUBLISH lock:c x", ":2", "PUBSUB CHANNELS", "*0", "PUBSUB SHARDCHANNELS", "*1 $6 lock:c", "PUBSUB SHARDNUMSUB lock:c", "*2 $6 lock:c :2")
	a.want("*3", "$8", "smessage", "$6", "lock:c", "$1", "x")
}

// serveDataUser starts a proxy whose default user's rules can be replaced.
func serveDataUser(t *testing.T, redis *realredis.Server) (c *testConn, setRules func(string)) {
	file := filepath.Join(t.TempDir(), "users.acl")
	write := func(rules string) {
		if err := os.WriteFile(file, []byte("user default on nopass "+rules+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("~* &* +@all")
	s, addr := serveBackend(t, redis.Addr, patience, func(c *Config) { c.ACLFile = file })
	return dial(t, addr), func(rules string) {
		write(rules)
		if err := s.Reload(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestPermissionsWithABackendThatForbidsCommand(t *testing.T) {
	c, setRules := serveDataUser(t, realredis.Run(t, "--rename-command", "COMMAND", ""))
	c.exchange("SET lock:mine t NX EX 60", "+OK", "SET lock:theirs t NX EX 60", "+OK", "COPY a lock:b", "-ERR redlock-proxy: by --lock-keys")
	setRules("~a ~lock:mine &mine +@all db=0")
	c.exchange("XLEN a", ":0", "XLEN b", "-NOPERM", "KEYS *", "*1 $9 lock:mine", "SCAN 0", "*2 $1 0 *1 $9 lock:mine",
		"DEL a lock:theirs", "-NOPERM", "MGET b lock:mine", "-NOPERM", "SELECT 20", "-NOPERM", "MULTI", "+OK", "SELECT 1", "-NOPERM", "DISCARD", "+OK",
		"SPUBLISH a m", "-NOPERM", "SPUBLISH mine m", ":0", "SSUBSCRIBE mine a", "-NOPERM", "SSUBSCRIBE mine", "*3")
}

func TestForwardedExecRechecksPermissions(t *testing.T) {
	redis := realredis.Run(t)
	c, setRules := serveDataUser(t, redis)
	for _, tt := range []struct {
		rules   string
		padding int // commands of 50 KB
		want    string
	}{
		{"~b &* +@all", 0, "-EXECABORT"}, {"~* &* +@all -incr", 0, "-EXECABORT"}, {"~* &x +@all", 0, "-EXECABORT"},
		{"~b &* +@all", 25, "-EXECABORT"}, {"~* &* +@all -keys", 25, "*27"}, {"~a &c +@all", 0, "*2 :0 :2"},
	} {
		setRules("~* &* +@all -keys")
		c.exchange("MULTI", "+OK", "PUBLISH c m", "+QUEUED")
		for range tt.padding {
			c.exchange("SET b "+strings.Repeat("x", 50_000), "+QUEUED")
		}
		c.exchange("INCR a", "+QUEUED")
		setRules(tt.rules)
		c.exchange("EXEC", tt.want)
	}
}

func TestClientUnblockReachesTheBackend(t *testing.T) {
	redis, addr := serveData(t)
	blocked, operator := dial(t, addr), dial(t, addr)
	blocked.send("CLIENT ID")
	id, _ := blocked.r.ReadString('\n')
	unblock := "CLIENT UNBLOCK " + strings.Trim(id, ":\r\n")
	blocked.send("BLPOP q 0", "XREAD BLOCK 0 STREAMS s $")
	for _, tt := range [][2]string{{"", "*-1"}, {" ERROR", "-UNBLOCKED client unblocked via CLIENT UNBLOCK"}} {
		eventually(t, "the command blocks", func() bool { return waitsAt(t, redis) == 1 })
		operator.exchange(unblock+tt[0], ":1")
		blocked.want(tt[1])
	}
	operator.exchange(unblock, ":0")
}
