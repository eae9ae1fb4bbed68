package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

const allStale = `["invalidate" _]`

func staleKey(key string) string { return fmt.Sprintf(`["invalidate" [%q]]`, key) }

// trackingSite is a data backend behind two proxies. Clients cache through the first, and keys
// change through the second.
type trackingSite struct {
	t       *testing.T
	backend *harness.Redis
	proxy   *harness.Proxy
	writer  *harness.Conn
}

func startTrackingSite(t *testing.T, flags ...string) *trackingSite {
	s, m := &trackingSite{t: t, backend: startBackend(t)}, startMasters(t, 1)
	s.proxy = startProxy(t, m, append(dataBackendFlags(s.backend), flags...)...)
	s.writer = dial(t, startProxy(t, m, append(dataBackendFlags(s.backend), "--application", "writer")...).Addr) // flags may change the patterns
	return s
}

// client returns a RESP3 client that has run some commands.
func (s *trackingSite) client(commands string) *harness.Conn {
	c := dial(s.t, s.proxy.Addr)
	on(s.t, c, "HELLO", "3")
	expectReplies(s.t, c, commands, "[^-]*")
	return c
}

func clientIDOf(t *testing.T, c *harness.Conn) string { return on(t, c, "CLIENT", "ID")[1:] }

func expectNext(t *testing.T, c *harness.Conn, want ...string) {
	t.Helper()
	for _, w := range want {
		if got := nextReply(t, c); got != w {
			t.Fatalf("got %s, want %s", got, w)
		}
	}
}

// readUntilDisconnect reads until the proxy closes the connection.
func readUntilDisconnect(t *testing.T, c *harness.Conn) {
	t.Helper()
	for {
		if _, err := c.Read(); os.IsTimeout(err) {
			t.Fatal("the client is still connected")
		} else if err != nil {
			return
		}
	}
}

// Only the expected messages may arrive, so each mode also shows that the cache survives.
func TestBackendInvalidatesCachedData(t *testing.T) {
	check := func(t *testing.T) {
		s := startTrackingSite(t)
		for name, commands := range map[string]string{
			"default":     "CLIENT TRACKING ON; GET KEY",
			"pipeline":    "CLIENT TRACKING ON OPTOUT NOLOOP | GET KEY | SET KEY own | GET KEY",
			"optin":       "CLIENT TRACKING ON OPTIN; GET other; CLIENT CACHING YES; GET KEY; GET other",
			"transaction": "CLIENT TRACKING ON OPTIN; CLIENT CACHING YES | MULTI | STRLEN KEY | GET KEY | EXEC",
			"script":      "CLIENT TRACKING ON; EVAL return(redis.call('get',KEYS[1])) 1 KEY",
			"repeated":    "CLIENT TRACKING ON; GET KEY; CLIENT TRACKING ON NOLOOP",
			"restarted":   "CLIENT TRACKING ON BCAST; CLIENT TRACKING OFF; CLIENT TRACKING ON; GET KEY",
			"database":    "CLIENT TRACKING ON; GET KEY; SELECT 2; GET x",
			"prefixes":    "CLIENT TRACKING ON BCAST PREFIX KEY; CLIENT TRACKING ON BCAST PREFIX x",
		} {
			c := s.client(regexp.MustCompile(`\bKEY\b`).ReplaceAllString(commands, name))
			on(t, s.writer, "SET", "other", name)
			on(t, s.writer, "SET", name, "new")
			expectNext(t, c, staleKey(name))
			expect(t, c, "+PONG", "PING")
		}
	}
	t.Run("default server", check)
	t.Run("Redis 8", func(t *testing.T) {
		useServerFrom(t, "TEST_REDIS8_SERVER")
		check(t)
	})
}

func TestLockCommandsInvalidateOnlyTheirKeys(t *testing.T) {
	t.Parallel()
	s := startTrackingSite(t)
	c := s.client("CLIENT TRACKING ON; GET user")
	for _, phase := range []string{"", "DATA", "MASTERS"} {
		if phase != "" {
			awaitReplyWith(t, s.writer, "Locks are on", "REDLOCK", "MOVE", phase)
		}
		for _, tt := range []struct{ commands, stale string }{
			{"GET lock:a", staleKey("lock:a")},
			{"MULTI | GET lock:b | EXEC", staleKey("lock:b")},
			{"EVAL return(redis.call('exists',KEYS[1])) 1 lock:c", staleKey("lock:c")},
			{"PUBLISH lock:d m | MGET x lock:e", `["invalidate" ["x" "lock:e"]]`},
		} {
			expectReplies(t, c, tt.commands, "[^-]*")
			expectNext(t, c, tt.stale)
		}
	}
	on(t, s.writer, "SET", "user", "new")
	expectNext(t, c, staleKey("user"))
}

func TestTrackingOfLocksNeedsNoBackend(t *testing.T) {
	s := startTrackingSite(t)
	s.backend.Kill()
	c := s.client("CLIENT TRACKING ON; GET lock:a")
	expectNext(t, c, staleKey("lock:a"))
	expectReplies(t, c, "CLIENT TRACKING OFF; CLIENT TRACKING ON BCAST; CLIENT GETREDIR", "OK -LOADING :-1")
}

func TestCacheIsClearedWhenTheBackendIsLost(t *testing.T) {
	s := startTrackingSite(t)
	target, listener := s.client("PING"), s.client("PING")
	c, broadcast := s.client("CLIENT TRACKING ON; GET user"), s.client("CLIENT TRACKING ON BCAST PREFIX none")
	source := s.client("CLIENT TRACKING ON REDIRECT " + clientIDOf(t, target) + "; GET user")
	s.client("CLIENT TRACKING ON BCAST PREFIX none REDIRECT " + clientIDOf(t, listener))
	s.backend.Kill()
	if err := s.backend.Start(); err != nil {
		t.Fatal(err)
	}
	expectNext(t, c, allStale)
	expectNext(t, target, allStale)
	readUntilDisconnect(t, broadcast)
	readUntilDisconnect(t, listener)

	awaitReplyAt(t, "+OK", s.proxy.Addr, "SET", "user", "old")
	expect(t, c, `"old"`, "GET", "user")
	expect(t, source, `"old"`, "GET", "user")
	do(t, s.backend.Addr(), "SET", "user", "new")
	expectNext(t, c, staleKey("user"))
	for got := ""; got != staleKey("user"); { // each of its two connections has invalidated everything
		got = nextReply(t, target)
	}
}

func TestCacheIsClearedWhenTheBackendFailsOver(t *testing.T) {
	t.Parallel()
	primary, replica := startReplicated(t)
	relay, addrs := relayed(t, masters{primary})
	s := &trackingSite{t: t, proxy: startProxy(t, startMasters(t, 1), "--data", addrs[0], "--lock-keys", "lock:*")}
	c := s.client("CLIENT TRACKING ON; GET user")
	do(t, replica.Addr(), "REPLICAOF", "NO", "ONE")
	relay[0].Retarget(replica.Addr())
	do(t, primary.Addr(), "REPLICAOF", "127.0.0.1", "1") // it keeps its clients, but sees no further write
	expectNext(t, c, allStale)
}

func TestRefusedTrackingFallsBackToImmediateInvalidation(t *testing.T) {
	s := startTrackingSite(t)
	do(t, s.backend.Addr(), "ACL", "SETUSER", "default", "-client|tracking")
	c := s.client("CLIENT TRACKING ON; GET user")
	expectNext(t, c, allStale)
	expectReplies(t, c, "CLIENT TRACKING OFF; CLIENT TRACKING ON BCAST", "OK -NOPERM")
}

func TestLongInvalidationClearsTheCache(t *testing.T) {
	s := startTrackingSite(t)
	c := s.client("CLIENT TRACKING ON BCAST")
	on(t, s.writer, "SET", strings.Repeat("k", 200<<10), "v")
	on(t, s.writer, "SET", "short", "v")
	expectNext(t, c, allStale, staleKey("short"))
	expect(t, c, `"v"`, "GET", "short")
}

// A slow first reply holds back the reply to GET, and so must hold back its invalidation.
func TestInvalidationDoesNotOvertakeAReply(t *testing.T) {
	backend, m := startBackend(t), startMasters(t, 1)
	s := &trackingSite{t: t, proxy: startProxy(t, m, dataBackendFlags(backend)...)}
	c, monitor := s.client("CLIENT TRACKING ON; GET first"), dial(t, backend.Addr())
	expect(t, monitor, "+OK", "MONITOR")
	m[0].Freeze()
	c.Queue("REDLOCK", "LOCKS")
	c.Queue("GET", "user")
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	for !strings.Contains(nextReply(t, monitor), `"GET" "user"`) {
		continue
	}
	do(t, backend.Addr(), "SET", "user", "new")
	do(t, s.proxy.Addr, "GET", "user") // by now the proxy has the invalidation
	m[0].Thaw()
	nextReply(t, c)
	expectNext(t, c, "_", staleKey("user"))
}

func TestRedirectedInvalidations(t *testing.T) {
	s := startTrackingSite(t)
	target, source := dial(t, s.proxy.Addr), dial(t, s.proxy.Addr)
	expect(t, source, "+OK", "CLIENT", "TRACKING", "ON", "REDIRECT", clientIDOf(t, target))
	on(t, target, "SUBSCRIBE", "__redis__:invalidate")
	message := func(keys string) string { return `["message" "__redis__:invalidate" ` + keys + "]" }
	on(t, source, "GET", "user")
	on(t, s.writer, "SET", "user", "new")
	expectNext(t, target, message(`["user"]`))
	on(t, source, "GET", "lock:a")
	expectNext(t, target, message(`["lock:a"]`), message(`["lock:a"]`)) // the second cannot precede the reply
	do(t, s.backend.Addr(), "FLUSHALL")
	expectNext(t, target, message("$-1"))

	target = s.client("PING")
	id := clientIDOf(t, target)
	source = s.client("CLIENT TRACKING ON REDIRECT " + id + "; GET user")
	on(t, target, "QUIT")
	readUntilDisconnect(t, target)
	on(t, s.writer, "SET", "user", "newer")
	expectNext(t, source, `["tracking-redir-broken" :`+id+"]")
}

func TestTargetOutlivesAClientThatQuits(t *testing.T) {
	s := startTrackingSite(t)
	target := s.client("PING")
	s.client("CLIENT TRACKING ON BCAST PREFIX user REDIRECT " + clientIDOf(t, target) + "; QUIT")
	awaitReplyAt(t, "tracking_clients:0", s.backend.Addr(), "INFO", "clients")
	expect(t, target, "+PONG", "PING")
}

// A second connection could deliver an invalidation before the reply that it concerns.
func TestRedirectionToItselfUsesOneConnection(t *testing.T) {
	s := startTrackingSite(t)
	c := s.client("PING")
	expectReplies(t, c, "CLIENT TRACKING ON REDIRECT "+clientIDOf(t, c)+"; GET user", "OK _")
	if list := do(t, s.backend.Addr(), "CLIENT", "LIST"); !strings.Contains(list, " redir=0") {
		t.Errorf("no connection gets its own invalidations: %s", list)
	}
	on(t, s.writer, "SET", "user", "new")
	expectNext(t, c, staleKey("user"))
}

// The backend must go on tracking when HELLO changes the way in which invalidations are delivered.
func TestTrackingSurvivesAChangeOfProtocol(t *testing.T) {
	useServerFrom(t, "TEST_REDIS8_SERVER")
	const message = `["message" "__redis__:invalidate" ["user"]]`
	for name, tt := range map[string]struct{ commands, want string }{
		"to RESP2":            {"HELLO 3; CLIENT TRACKING ON REDIRECT $id; GET user; HELLO 2; GET other; SUBSCRIBE __redis__:invalidate", message},
		"to RESP2 with OPTIN": {"HELLO 3; CLIENT TRACKING ON OPTIN REDIRECT $id; CLIENT CACHING YES; GET user; HELLO 2; GET other; SUBSCRIBE __redis__:invalidate", message},
		"to RESP2 with BCAST": {"HELLO 3; CLIENT TRACKING ON BCAST PREFIX us REDIRECT $id; CLIENT TRACKING ON BCAST PREFIX x REDIRECT $id; HELLO 2; GET other; SUBSCRIBE __redis__:invalidate", message},
		"and back":            {"HELLO 3; CLIENT TRACKING ON; GET user; HELLO 2; GET other; HELLO 3", staleKey("user")},
		"to RESP3":            {"CLIENT TRACKING ON REDIRECT $id; GET user; HELLO 3", staleKey("user")},
		"to RESP3 with BCAST": {"CLIENT TRACKING ON BCAST; HELLO 3", staleKey("user")},
	} {
		t.Run(name, func(t *testing.T) {
			s := startTrackingSite(t)
			for _, addr := range []string{s.backend.Addr(), s.proxy.Addr} {
				c := dial(t, addr)
				for command := range strings.SplitSeq(strings.ReplaceAll(tt.commands, "$id", clientIDOf(t, c)), "; ") {
					if on(t, c, strings.Fields(command)...) == allStale { // it precedes the reply to HELLO 2
						nextReply(t, c)
					}
				}
				on(t, s.writer, "SET", "user", "new")
				expectNext(t, c, tt.want)
			}
		})
	}
}

func TestTrackingStartsOnceABusyBackendAnswers(t *testing.T) {
	s := startTrackingSite(t)
	c := s.client("MULTI | GET user | EXEC; CLIENT TRACKING ON")
	script := dial(t, s.backend.Addr())
	on(t, script, "CONFIG", "SET", "lua-time-limit", "1")
	if script.Queue("EVAL", "while true do end", "0"); script.Flush() != nil {
		t.Fatal("cannot start the script")
	}
	awaitReplyAt(t, "-BUSY", s.backend.Addr(), "GET", "user")
	expectReplies(t, c, "GET user", "-BUSY")
	expectNext(t, c, allStale)
	do(t, s.backend.Addr(), "SCRIPT", "KILL")
	nextReply(t, script)
	expect(t, c, "_", "GET", "user")
	do(t, s.backend.Addr(), "SET", "user", "new")
	expectNext(t, c, staleKey("user"))
}

func TestRedirectionCountsAgainstMaxClients(t *testing.T) {
	s := startTrackingSite(t, "--maxclients", "3")
	target, source := s.client("PING"), s.client("PING")
	redirect := strings.Fields("CLIENT TRACKING ON BCAST PREFIX user REDIRECT " + clientIDOf(t, target))
	back := strings.Fields("CLIENT TRACKING ON BCAST PREFIX user REDIRECT " + clientIDOf(t, source))
	awaitReplyWith(t, source, "+OK", redirect...) // once the proxy has closed the harness's connections
	expect(t, target, "-ERR max number of clients reached", back...)
	expect(t, source, "+OK", "CLIENT", "TRACKING", "OFF")
	expect(t, target, "+OK", back...)
}

func TestBroadcastIsRefusedWhereItWouldMislead(t *testing.T) {
	users := filepath.Join(t.TempDir(), "users.acl")
	if err := os.WriteFile(users, []byte("user default on nopass ~* &* +@all\nuser some on nopass ~user:* +@all\nuser reader on nopass %R~* +@all\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := startTrackingSite(t, "--aclfile", users, "--data-keys", "lock:cache:*")
	c := s.client("PING")
	redirect := "CLIENT TRACKING OFF; CLIENT TRACKING ON BCAST REDIRECT " + clientIDOf(t, c)
	for prefix, want := range map[string]string{"": "-ERR", " PREFIX lo": "-ERR", " PREFIX lock:a": "-ERR", " PREFIX user": "OK", " PREFIX lock:cache:": "OK"} {
		expectReplies(t, c, redirect+prefix, "OK "+want)
	}
	// Without REDIRECT, only a prefix that could never be notified is refused.
	for prefix, want := range map[string]string{
		"": "OK", " PREFIX lo": "OK", " PREFIX lock:": "OK", " PREFIX lock:cache:a": "OK", " PREFIX user": "OK",
		" PREFIX lock:a": "-ERR", " PREFIX user PREFIX lock:a": "-ERR",
	} {
		expectReplies(t, c, "CLIENT TRACKING OFF; CLIENT TRACKING ON BCAST"+prefix, "OK "+want)
	}
	expectReplies(t, c, "CLIENT TRACKING OFF; AUTH some x; CLIENT TRACKING ON BCAST; AUTH reader x; CLIENT TRACKING ON BCAST", "OK OK -NOPERM OK OK")
}

func TestTrackingCommandsReplyAsRedis(t *testing.T) {
	s := startTrackingSite(t)
	proxy, redis := dial(t, s.proxy.Addr), dial(t, s.backend.Addr())
	for _, command := range []string{
		"ON PREFIX a", "ON BCAST OPTIN", "ON OPTIN OPTOUT", "ON REDIRECT x", "ON PREFIX", "MAYBE", "ON OPTIN NOLOOP", "ON OPTOUT", "ON BCAST", "OFF",
		"ON OPTOUT", "ON", "OFF BCAST", "ON BCAST PREFIX b PREFIX a", "ON BCAST PREFIX c", "ON BCAST PREFIX cd", "ON", "OFF", "ON BCAST", "OFF",
	} {
		for _, args := range [][]string{strings.Fields("CLIENT TRACKING " + command), {"CLIENT", "TRACKINGINFO"}, {"CLIENT", "GETREDIR"}} {
			if got, want := on(t, proxy, args...), on(t, redis, args...); got != want {
				t.Errorf("%q after %s: got %s, want %s", args, command, got, want)
			}
		}
	}
}
