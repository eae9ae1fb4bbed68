package e2e

import (
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// waitingSite is a proxy whose data commands wait for longer than any test, so that a reply
// proves that its command has not waited, or that something has ended the wait.
type waitingSite struct {
	t       *testing.T
	backend *harness.Redis
	proxy   *harness.Proxy
}

func startWaitingSite(t *testing.T, backendFlags ...string) *waitingSite {
	s := &waitingSite{t: t, backend: startBackend(t, backendFlags...)}
	s.proxy = startProxy(t, startMasters(t, 1), append(dataBackendFlags(s.backend), "--data-wait", "1h")...)
	awaitReplyAt(t, "+OK", s.proxy.Addr, "SET", "page", "x")
	return s
}

func (s *waitingSite) killBackend() {
	s.backend.Kill()
	awaitBackendLost(s.t, s.proxy, s.backend)
}

func (s *waitingSite) restartBackend() {
	if err := s.backend.Start(); err != nil {
		s.t.Fatal(err)
	}
}

func (s *waitingSite) awaitWaiters(n int) {
	s.t.Helper()
	eventually(s.t, soon, func() error {
		if got, err := s.proxy.Metric("redlock_proxy_data_waiting_clients"); err != nil || int(got) != n {
			return fmt.Errorf("%v clients wait, %v; want %d", got, err, n)
		}
		return nil
	})
}

// hold returns the only client that waits.
func (s *waitingSite) hold(commands string) *harness.Conn {
	s.t.Helper()
	s.awaitWaiters(0)
	c := dial(s.t, s.proxy.Addr)
	sendTogether(s.t, c, commands)
	s.awaitWaiters(1)
	return c
}

func expectLoading(t *testing.T, c *harness.Conn) {
	t.Helper()
	if got := nextReply(t, c); !strings.HasPrefix(got, "-LOADING") {
		t.Fatalf("got %s, want LOADING", got)
	}
}

func TestDataCommandsWaitForARestart(t *testing.T) {
	t.Parallel()
	s := startWaitingSite(t)
	s.killBackend()
	wanted := map[*harness.Conn]string{}
	for commands, replies := range map[string]string{
		"INCR a | PING | INCR a":             ":1 +PONG :2",
		"MULTI | INCR b | EXEC":              "+OK +QUEUED [:1]",
		"MULTI | PUBLISH news m | EXEC":      "+OK +QUEUED [:0]",
		"WATCH c | MULTI | INCR c | EXEC":    "+OK +OK +QUEUED [:1]",
		"MULTI | SELECT 1 | EXEC":            "+OK +QUEUED [+OK]",
		"SELECT 2 | RANDOMKEY":               "+OK $-1",
		"PUBLISH news m":                     ":0",
		"EVAL return(7) 0":                   ":7",
		"KEYS none*":                         "[]",
		"SET lock:a t NX EX 600 | INCR held": "+OK :1",
	} {
		c := dial(t, s.proxy.Addr)
		sendTogether(t, c, commands)
		wanted[c] = replies
	}
	s.awaitWaiters(len(wanted))
	for c := range wanted {
		sendTogether(t, c, "GET missing")
	}
	expectReplies(t, dial(t, s.proxy.Addr), "EXPIRE lock:a 600; SET lock:b t NX EX 600", ":1 OK")
	s.restartBackend()
	for c, replies := range wanted {
		expectNext(t, c, strings.Fields(replies+" $-1")...)
	}
	s.awaitWaiters(0)
}

func TestLockClientsDoNotWaitForTheBackend(t *testing.T) {
	t.Parallel()
	s := startWaitingSite(t)
	s.killBackend()
	for commands, want := range map[string]string{
		"PING; SELECT 1; INFO server; SCRIPT LOAD return(1); WAIT 0 0": `PONG OK ".*" :0`,
		"GET __Booksleeve_TieBreak; EVAL_RO return(1) 1 test1":         "-LOADING -LOADING",
		"KEYS lock:none*; MGET lock:a page":                            "<> -LOADING",
		"MULTI; PUBLISH news m; SET lock:a t NX EX 600; EXEC":          "OK QUEUED QUEUED <:0 OK>",
		"GET page | SET page y | SET lock:b t NX EX 600":               "-LOADING -LOADING OK",
	} {
		expectReplies(t, dial(t, s.proxy.Addr), commands, want)
	}
}

func TestWaitForTheBackendEndsEarly(t *testing.T) {
	t.Parallel()
	s := startWaitingSite(t)
	s.killBackend()
	for _, lockCommand := range []string{"EXPIRE lock:a 600", "EVAL return(redis.call('expire','lock:'..ARGV[1],600)) 0 a"} {
		c := s.hold("INCR dropped")
		sendTogether(t, c, "INCR dropped |"+lockCommand+"| INCR dropped")
		expectLoading(t, c)
		expectLoading(t, c)
		expectNext(t, c, ":0")
		s.awaitWaiters(1) // the command after it waits again, until its client leaves
		_ = c.Conn.(*net.TCPConn).CloseWrite()
		expectLoading(t, c)
	}
	c := s.hold("INCR dropped")
	sendTogether(t, c, "SET dropped "+strings.Repeat("x", 1<<20))
	expectLoading(t, c)
	expectLoading(t, c)
	s.restartBackend()
	expect(t, c, ":0", "EXISTS", "dropped")

	s.killBackend()
	c = s.hold("GET page")
	s.proxy.Signal(syscall.SIGTERM)
	expectLoading(t, c)
}

func TestDataCommandsWaitWhileTheBackendLoads(t *testing.T) {
	t.Parallel()
	s := startWaitingSite(t, "--key-load-delay", "1000", "--rdbcompression", "no")
	do(t, s.backend.Addr(), "EVAL", "for i = 1, 1500 do redis.call('set', i, string.rep('x', 10000)) end", "0") // while loading, Redis answers after every 2 MB
	do(t, s.backend.Addr(), "SAVE")
	writer := dial(t, s.proxy.Addr)
	expectReplies(t, writer, "SET page x; WAIT 1 1; SET page x", "OK :0 OK")
	s.killBackend()
	c := s.hold("GET page")
	sendTogether(t, writer, "GET page")
	s.awaitWaiters(2)
	started := make(chan error)
	go func() { started <- s.backend.Start() }()
	if got, _ := writer.Read(); strings.HasPrefix(got, "-") { // the new server disconnects it
		t.Errorf("a client that uses WAIT got %s", got)
	}
	sha := strings.Trim(do(t, s.proxy.Addr, "SCRIPT", "LOAD", "return 7"), `"`)
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	expectNext(t, c, `"x"`)
	expect(t, c, ":7", "EVALSHA", sha, "0")
}

// If each held command dialed the backend until its timeout, the lock would take many minutes.
func TestHeldCommandsDoNotDialAFrozenBackend(t *testing.T) {
	t.Parallel()
	s := startWaitingSite(t)
	s.backend.Freeze()
	awaitReplyAt(t, "not responding", s.proxy.Addr, "REDLOCK", "STATUS")
	const held = 500
	c := s.hold("SELECT 1" + strings.Repeat("| GET page", held)) // no connection has this database
	sendTogether(t, c, "SET lock:a t NX EX 600")
	defer time.AfterFunc(soon, func() { _ = c.Close() }).Stop()
	expectNext(t, c, "+OK")
	for range held {
		expectLoading(t, c)
	}
	expectNext(t, c, "+OK")
}

func TestDataCommandsWaitWhileTheBackendIsDemoted(t *testing.T) {
	t.Parallel()
	s := startWaitingSite(t)
	do(t, s.backend.Addr(), "REPLICAOF", "127.0.0.1", fmt.Sprint(startBackend(t).Port))
	awaitReplyAt(t, "it is a replica", s.proxy.Addr, "REDLOCK", "STATUS")
	c := s.hold("INCR count")
	do(t, s.backend.Addr(), "REPLICAOF", "NO", "ONE")
	expectNext(t, c, ":1")
}

func TestWaitForTheBackendIsBounded(t *testing.T) {
	t.Parallel()
	s := startWaitingSite(t)
	start := func(wait string) *harness.Proxy {
		return startProxyOn(t, nil, append(dataBackendFlags(s.backend), "--data-wait", wait)...)
	}
	expectReplies(t, dial(t, s.backend.Addr()), "CONFIG SET requirepass changed; CLIENT KILL TYPE normal", `OK :\d+`)
	awaitReplyAt(t, "NOAUTH", s.proxy.Addr, "GET", "page")

	s.backend.Kill()
	s.restartBackend()
	brief := start("500ms")
	awaitReplyAt(t, "+OK", brief.Addr, "SET", "page", "x")
	s.backend.Kill()
	awaitReplyAt(t, "-LOADING", brief.Addr, "GET", "page")
	expectReplies(t, dial(t, start("1h").Addr), "GET page", "-LOADING") // it has never reached the backend
}

func TestClusterClientLeavesAProxyWithoutTheBackend(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 1), startBackend(t)
	relays, addrs := relayed(t, masters{backend})
	start := func(data string) clusterProxy {
		return startClusterProxies(t, 1, m.addrs(), "--data", data, "--lock-keys", "lock:*", "--data-wait", "1h")[0]
	}
	cutOff, other := start(addrs[0]), start(backend.Addr())
	c := dial(t, cutOff.cluster)
	awaitNodes(t, c, cutOff.cluster, other.cluster)
	awaitReplyAt(t, "+OK", cutOff.Addr, "SET", "page", "x")
	relays[0].Close()
	awaitReplyAt(t, "has been down", cutOff.Addr, "REDLOCK", "STATUS")
	expectReplies(t, c, "GET page", "-MOVED")
}

// Each proxy polls Sentinel at its own times, so several of them sample the delay.
func TestFailoverOfAFrozenPrimaryIsFollowedPromptly(t *testing.T) {
	tier.Set(t, tier.Timing) // bounds the time to a switch
	primary, replica := startReplicated(t)
	addr := freeAddr(t)
	runRedisSentinel(t, fmt.Sprintf("bind %s\nsentinel monitor cache 127.0.0.1 %d 1\nsentinel down-after-milliseconds cache 5000\n",
		strings.Replace(addr, ":", "\nport ", 1), primary.Port))
	awaitReplyAt(t, "slaves=1", addr, "INFO", "sentinel")
	var proxies []*harness.Proxy
	for range 8 {
		p := startProxyOn(t, nil, "--data", "redis+sentinel://"+addr+"/cache", "--lock-keys", "lock:*")
		awaitReplyAt(t, "+OK", p.Addr, "SET", "page", "x")
		proxies = append(proxies, p)
	}
	primary.Freeze()
	awaitReplyAt(t, fmt.Sprint(replica.Port), addr, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "cache")
	switched := time.Now()
	for _, p := range proxies {
		awaitReplyAt(t, replica.Addr()+" is up", p.Addr, "REDLOCK", "STATUS")
	}
	if late := time.Since(switched); late > 2*time.Second {
		t.Errorf("the last proxy followed after %v", late)
	}
}
