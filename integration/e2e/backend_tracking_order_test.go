package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// startDistantTrackingSite delays the link between the caching clients' proxy and the backend.
func startDistantTrackingSite(t *testing.T, delay time.Duration) *trackingSite {
	s, m := &trackingSite{t: t, backend: startBackend(t)}, startMasters(t, 3)
	relays, addrs := relayed(t, masters{s.backend})
	flags := dataBackendFlags(s.backend)
	s.writer = dial(t, startProxy(t, m, flags...).Addr)
	s.proxy = startProxy(t, m, append(flags[2:], "--data", addrs[0])...)
	relays[0].Delay(delay)
	return s
}

// sendTogether sends commands that are separated by "|", and returns their number.
func sendTogether(t *testing.T, c *harness.Conn, commands string) (count int) {
	t.Helper()
	for command := range strings.SplitSeq(commands, "|") {
		c.Queue(strings.Fields(command)...)
		count++
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	return count
}

// readCaching returns the last of count replies or messages, and the invalidations before it.
func readCaching(t *testing.T, c *harness.Conn, count int) (last string, stale map[string]bool) {
	t.Helper()
	for stale = map[string]bool{}; count > 0; {
		if last = nextReply(t, c); strings.HasPrefix(last, `["invalidate"`) {
			stale[last] = true
		} else {
			count--
		}
	}
	return last, stale
}

// callCaching sends a pipeline, and returns its last reply and the invalidations before that.
func callCaching(t *testing.T, c *harness.Conn, commands string) (last string, stale map[string]bool) {
	t.Helper()
	return readCaching(t, c, sendTogether(t, c, commands))
}

// A client caches a value. Another one changes it, and then makes progress that the first one can see.
func TestInvalidationPrecedesNewsOfProgress(t *testing.T) {
	t.Parallel()
	s := startDistantTrackingSite(t, 25*time.Millisecond)
	const held, release = "SET $lock rival NX EX 600", "DEL $lock"
	for name, tt := range map[string]struct{ tracking, setup, prepare, waits, progress, asks, want string }{
		"acquire":       {setup: held, progress: release, asks: "SET $lock me NX EX 600", want: `\+OK`},
		"broadcast":     {tracking: "BCAST PREFIX broadcast", setup: held, progress: release, asks: "SET $lock me NX EX 600", want: `\+OK`},
		"hash":          {progress: "HSET $lock rival 1; EXPIRE $lock 600", asks: "EVAL return(redis.call('hincrby',KEYS[1],'me',1)) 1 $lock", want: ":1"},
		"read":          {progress: held, asks: "GET $lock", want: `"rival"`},
		"claim":         {progress: held, asks: release, want: ":1"},
		"listing":       {progress: held, asks: "KEYS $lock", want: "lock:listing"},
		"transaction":   {progress: held, asks: "MULTI | EXISTS $lock | EXEC", want: `\[:1\]`},
		"watch":         {prepare: "WATCH $lock", progress: held, asks: "MULTI | EXISTS $lock | EXEC", want: "_"},
		"queued":        {setup: held, waits: "REDLOCK LOCK $lock me 600000 WAIT 60000", progress: release, want: `:\d+`},
		"pop":           {waits: "BLPOP $lock 0", progress: "RPUSH $lock go", want: `"go"`},
		"message":       {prepare: "SUBSCRIBE $lock", progress: "PUBLISH $lock go", want: `"go"`},
		"inTransaction": {prepare: "SUBSCRIBE $lock | MULTI | GET other", progress: "PUBLISH $lock go", want: `"go"`},
	} {
		t.Run(name, func(t *testing.T) {
			named := strings.NewReplacer("$lock", "lock:"+name).Replace
			c := s.client("CLIENT TRACKING ON " + tt.tracking)
			if tt.setup != "" {
				expectReplies(t, s.writer, named(tt.setup), "OK")
			}
			_, earlier := callCaching(t, c, strings.TrimSuffix("GET "+name+"|"+named(tt.prepare), "|"))
			if tt.waits != "" {
				sendTogether(t, c, named(tt.waits))
			}
			expectReplies(t, s.writer, "SET "+name+" new;"+named(tt.progress), "[^-]*")
			count := 1
			if tt.asks != "" {
				count = sendTogether(t, c, named(tt.asks))
			}
			got, stale := readCaching(t, c, count)
			invalidated := stale[staleKey(name)] || stale[allStale] || earlier[allStale]
			if !regexp.MustCompile(tt.want).MatchString(got) || !invalidated {
				t.Errorf("got %s after %v, want %s after %s", got, stale, tt.want, staleKey(name))
			}
		})
	}
}

func TestRedirectedInvalidationPrecedesAGrant(t *testing.T) {
	t.Parallel()
	s := startDistantTrackingSite(t, 25*time.Millisecond)
	target := s.client("PING")
	source := s.client("CLIENT TRACKING ON REDIRECT " + clientIDOf(t, target) + "; GET a; GET b")
	on(t, s.writer, "SET", "a", "new")
	if _, stale := callCaching(t, target, "SET lock:a me NX EX 600"); !stale[staleKey("a")] && !stale[allStale] {
		t.Errorf("the target got its grant after %v", stale)
	}
	on(t, source, "GET", "b")
	on(t, s.writer, "SET", "b", "new")
	expect(t, source, "+OK", "SET", "lock:b", "me", "NX", "EX", "600")
	if _, stale := callCaching(t, target, "PING"); !stale[staleKey("b")] && !stale[allStale] {
		t.Errorf("the source got its grant when the target had %v", stale)
	}
}

// The invalidations exceed what the proxy writes at once.
func TestRepliesFollowABurstOfInvalidations(t *testing.T) {
	t.Parallel()
	s := startDistantTrackingSite(t, 25*time.Millisecond)
	var keys, pairs []string
	for i := range 5000 {
		keys, pairs = append(keys, fmt.Sprint(i)), append(pairs, fmt.Sprint(i), "new")
	}
	for _, command := range []string{"SET lock:a me NX EX 600", "GET other", "SET lock:b me NX EX 600 | INFO server"} {
		c := s.client("CLIENT TRACKING ON; MGET " + strings.Join(keys, " "))
		on(t, s.writer, append([]string{"MSET"}, pairs...)...)
		sendTogether(t, c, command)
		if _, stale := readCaching(t, c, 1); len(stale) < len(keys) && !stale[allStale] {
			t.Errorf("%s was answered after %d of %d invalidations", command, len(stale), len(keys))
		}
	}
}

func TestInvalidationKeepsItsPositionInAPipeline(t *testing.T) {
	t.Parallel()
	c := startTrackingSite(t).client("CLIENT TRACKING ON; GET user")
	if _, stale := callCaching(t, c, "GET other | SET user new | GET other"); !stale[staleKey("user")] {
		t.Errorf("the reply after the write followed %v", stale)
	}
}

// The round trip exceeds both the shortest wait for the backend and a grant's validity.
func TestDistantBackendKeepsTheCacheAndTheTTL(t *testing.T) {
	tier.Set(t, tier.Timing) // needs a steady round trip
	t.Parallel()
	s := startDistantTrackingSite(t, 125*time.Millisecond)
	c := s.client("CLIENT TRACKING ON; GET user")
	sent := time.Now()
	if got, stale := callCaching(t, c, "SET lock:a me NX PX 600"); got != "+OK" || stale[allStale] {
		t.Fatalf("got %s after %v", got, stale)
	}
	awaitReplyWith(t, s.writer, "+OK", "SET", "lock:a", "next", "NX", "EX", "600")
	if held := time.Since(sent); held < (250+600)*time.Millisecond {
		t.Errorf("the next holder came %v after the request, so the wait shortened the TTL", held)
	}
	sendTogether(t, c, "SET lock:short me NX PX 100 | GET lock:short")
	if got, _ := readCaching(t, c, 1); got != "+OK" {
		t.Errorf("a lock that is shorter than the round trip got %s", got)
	}
}

func TestUnsubscribeFollowsAMessageThatWaits(t *testing.T) {
	t.Parallel()
	s := startDistantTrackingSite(t, 50*time.Millisecond)
	c, witness := s.client("SUBSCRIBE lock:news; CLIENT TRACKING ON; GET user"), s.client("SUBSCRIBE lock:news")
	expectReplies(t, s.writer, "PUBLISH lock:news first; PUBLISH lock:news second", ":2 :2")
	readCaching(t, witness, 2) // so the proxy has passed the first one to all its subscribers
	if got, _ := callCaching(t, c, "UNSUBSCRIBE"); got != `["message" "lock:news" "first"]` {
		t.Errorf("got %s, want the first message", got)
	}
}

// The grant and the invalidation come from one server, but on different connections.
func TestRedirectedInvalidationPrecedesAGrantOfTheBackend(t *testing.T) {
	t.Parallel()
	s := &trackingSite{t: t, backend: startBackend(t)}
	relays, _ := relayed(t, masters{s.backend, s.backend})
	slow, front := relays[0], relays[1]
	s.proxy = startProxy(t, startMasters(t, 1), "--data", front.Addr(), "--lock-keys", "lock:*")
	target := s.client("PING")
	awaitReplyWith(t, target, "Locks are on", "REDLOCK", "MOVE", "DATA")
	expect(t, target, "_", "GET", "lock:a")
	front.Retarget(slow.Addr()) // only the connections of the source are slow
	slow.Delay(25 * time.Millisecond)
	s.client("CLIENT TRACKING ON REDIRECT " + clientIDOf(t, target) + "; GET user")
	do(t, s.backend.Addr(), "SET", "user", "new")
	if got, stale := callCaching(t, target, "SET lock:a me NX EX 600"); got != "+OK" || len(stale) == 0 {
		t.Errorf("got %s after %v", got, stale)
	}
}

func TestFrozenBackendClearsTheCacheOnce(t *testing.T) {
	t.Parallel()
	s := startTrackingSite(t, "--data-timeout", "1h") // which would also clear the cache
	c := s.client("CLIENT TRACKING ON")
	for round := range 2 {
		callCaching(t, c, "GET user")
		s.backend.Freeze()
		for i := range 3 {
			got, stale := callCaching(t, c, fmt.Sprintf("SET lock:%d:%d me NX EX 600", round, i))
			if got != "+OK" || stale[allStale] != (i == 0) {
				t.Errorf("acquire %d of stall %d: got %s after %v", i, round, got, stale)
			}
		}
		s.backend.Thaw()
	}
}

func TestLostLeaseClearsTheCache(t *testing.T) {
	t.Parallel()
	s := startTrackingSite(t)
	c := s.client("CLIENT TRACKING ON OPTIN; CLIENT CACHING YES; GET user; SET lock:a me NX EX 600")
	expect(t, c, "+AGAIN", "REDLOCK", "KEEP", "lock:a", "me", "600000", "WAIT", "1")
	on(t, s.writer, "DEL", "lock:a")
	if got, stale := callCaching(t, c, "REDLOCK KEEP lock:a me 600000"); !stale[allStale] {
		t.Errorf("got %s after %v", got, stale)
	}
}

// Each message causes a PING, while the client sends commands that must stay together and in order.
func TestPingsStayOutOfAClientsCommands(t *testing.T) {
	t.Parallel()
	s := startTrackingSite(t)
	c := s.client("CLIENT TRACKING ON OPTIN NOLOOP; CLIENT CACHING YES; GET user; SUBSCRIBE lock:news")
	large := strings.Repeat("x", 100<<10)
	const rounds = 100
	for i := range rounds {
		for _, step := range []struct{ commands, want string }{
			{fmt.Sprint("CLIENT CACHING YES | GET key", i), "_"},
			{"DEL large | APPEND large " + large, fmt.Sprint(":", len(large))},
			{"MULTI | STRLEN user", "+QUEUED"},
			{"EXEC", "[:0]"},
		} {
			sendTogether(t, s.writer, "PUBLISH lock:news m")
			got := ""
			for left := sendTogether(t, c, step.commands); left > 0; {
				if got, _ = readCaching(t, c, 1); !strings.HasPrefix(got, `["message"`) {
					left--
				}
			}
			if nextReply(t, s.writer); got != step.want {
				t.Fatalf("%.30s: got %s, want %s", step.commands, got, step.want)
			}
		}
	}
	if stats, want := do(t, s.backend.Addr(), "INFO", "stats"), fmt.Sprint("tracking_total_keys:", rounds+1); !strings.Contains(stats, want) {
		t.Errorf("want %s in %s", want, stats)
	}
}

func TestClientThatCachesNoDataGetsNoPingOnItsConnection(t *testing.T) {
	t.Parallel()
	s := startTrackingSite(t)
	for _, setup := range []string{"MULTI | GET user | EXEC", "CLIENT TRACKING ON OPTIN; MULTI | GET user | EXEC"} {
		s.client(setup + "; SET lock:a me NX EX 600; DEL lock:a")
	}
	if list := do(t, s.backend.Addr(), "CLIENT", "LIST"); strings.Count(list, "cmd=exec") != 2 {
		t.Errorf("want EXEC as the last command of two connections: %s", list)
	}
}

func TestBackendTimeoutSparesCachingClientsThatAreNotIdle(t *testing.T) {
	tier.Set(t, tier.Timing) // must send commands within a timeout of 3 s
	t.Parallel()
	s := startTrackingSite(t)
	target, subscriber := s.client("PING"), s.client("CLIENT TRACKING ON; SUBSCRIBE news; GET user")
	active, broadcast := s.client("CLIENT TRACKING ON; GET user"), s.client("CLIENT TRACKING ON BCAST PREFIX user")
	source := s.client("CLIENT TRACKING ON REDIRECT " + clientIDOf(t, target) + "; GET user")
	blocked := s.client("CLIENT TRACKING ON; GET user")
	sendTogether(t, blocked, "BLPOP lock:list 0")
	idle := s.client("CLIENT TRACKING ON; GET user")
	do(t, s.backend.Addr(), "CONFIG", "SET", "timeout", "3")
	eventually(t, soon, func() error {
		for _, c := range []*harness.Conn{active, broadcast, source} {
			expect(t, c, "+PONG", "PING")
		}
		if info := do(t, s.backend.Addr(), "INFO", "clients"); !strings.Contains(info, "tracking_clients:5") {
			return fmt.Errorf("want only the idle client's connection closed: %s", info)
		}
		return nil
	})
	expectNext(t, idle, allStale)
	do(t, s.backend.Addr(), "SET", "user", "new")
	for _, c := range []*harness.Conn{target, subscriber, active, broadcast, blocked} {
		expectNext(t, c, staleKey("user"))
	}
}

func TestAnySubscriberGetsRedirectedInvalidations(t *testing.T) {
	t.Parallel()
	s := startTrackingSite(t)
	for _, commands := range []string{"PSUBSCRIBE __redis__:*", "SUBSCRIBE news", "SUBSCRIBE a; SUBSCRIBE b; UNSUBSCRIBE a"} {
		for _, addr := range []string{s.backend.Addr(), s.proxy.Addr} {
			target, source := dial(t, addr), dial(t, addr)
			expectReplies(t, source, "CLIENT TRACKING ON REDIRECT "+clientIDOf(t, target), "OK")
			expectReplies(t, target, commands, "[^-]*")
			on(t, source, "GET", "user")
			on(t, s.writer, "INCR", "user")
			expectNext(t, target, `["message" "__redis__:invalidate" ["user"]]`)
		}
	}
}

// Redis before 6.2.7 writes these invalidations inside the reply, and does not count them as elements.
func TestOwnInvalidationDoesNotShiftReplies(t *testing.T) {
	t.Parallel()
	s := startTrackingSite(t)
	expectReplies(t, s.writer, "MSET a A b B; SET lock:held rival NX EX 600", "OK OK")
	for commands, want := range map[string]string{
		"MULTI | SET a 2 | GET b | EXEC | SET lock:held me NX EX 600": "+OK +QUEUED +QUEUED *2 +OK $1 B _ ",
		"MULTI | GET b | SET a 3 | EXEC | GET lock:held":              "+OK +QUEUED +QUEUED *2 $1 B +OK $5 rival ",
	} {
		c := s.client("CLIENT TRACKING ON OPTIN; CLIENT CACHING YES; GET a")
		sendTogether(t, c, commands+"| PING")
		got := ""
		for !strings.HasSuffix(got, "+PONG ") {
			line, err := c.ReadLine()
			if got += line + " "; err != nil {
				t.Fatalf("%s: %v after %s", commands, err, got)
			}
		}
		before, after, invalidated := strings.Cut(strings.ReplaceAll(got, ">2 $10 invalidate _ ", ""), ">2 $10 invalidate *1 $1 a ")
		if !invalidated || before+after != want+"+PONG " {
			t.Errorf("%s: got %s, want %s with one invalidation of a", commands, got, want)
		}
	}
}
