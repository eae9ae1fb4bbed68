package e2e

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// queuedInvalidations returns the invalidations that the proxy has queued for a client so far.
// The proxy answers PING itself, without waiting for the backend.
func queuedInvalidations(t *testing.T, c *harness.Conn) map[string]bool {
	t.Helper()
	_, stale := callCaching(t, c, "PING")
	return stale
}

// backendCalls returns how often a server has run a command since CONFIG RESETSTAT.
func backendCalls(t *testing.T, backend *harness.Redis, command string) (calls int) {
	t.Helper()
	if _, stats, found := strings.Cut(do(t, backend.Addr(), "INFO", "commandstats"), "cmdstat_"+command+":calls="); found {
		if _, err := fmt.Sscan(strings.Split(stats, ",")[0], &calls); err != nil {
			t.Fatal(err)
		}
	}
	return calls
}

// One connection of a pool caches a value, and another one learns that its writer has finished.
func TestInvalidationPrecedesNewsOnAnotherConnectionOfAPool(t *testing.T) {
	t.Parallel()
	s := startDistantTrackingSite(t, 40*time.Millisecond)
	for name, tt := range map[string]struct{ caches, locks, waits, progress, asks string }{
		"acquire":          {caches: "ON", locks: "ON", asks: "SET $lock me NX EX 600"},
		"optIn":            {caches: "ON OPTIN; CLIENT CACHING YES", locks: "ON OPTIN", asks: "SET $lock me NX EX 600"},
		"broadcast":        {caches: "ON BCAST PREFIX broadcast", locks: "ON", asks: "SET $lock me NX EX 600"},
		"pop":              {caches: "ON", locks: "ON", waits: "BLPOP $lock 0", progress: "; RPUSH $lock go"},
		"message":          {caches: "ON", locks: "ON OPTIN; SUBSCRIBE $lock", progress: "; PUBLISH $lock go"},
		"afterAnotherLeft": {caches: "ON", locks: "ON; GET other; CLIENT TRACKING OFF; CLIENT TRACKING ON", asks: "SET $lock me NX EX 600"},
	} {
		t.Run(name, func(t *testing.T) {
			named := strings.NewReplacer("$lock", "lock:"+name).Replace
			locker := s.client("CLIENT TRACKING " + named(tt.locks))
			cacher := s.client("CLIENT TRACKING " + tt.caches + "; GET " + name)
			defer closeConnections(locker, cacher)
			if tt.waits != "" {
				sendTogether(t, locker, named(tt.waits))
			}
			expectReplies(t, s.writer, "SET "+name+" new"+named(tt.progress), "[^-]*")
			if tt.asks != "" {
				sendTogether(t, locker, named(tt.asks))
			}
			got, _ := readCaching(t, locker, 1)
			if stale := queuedInvalidations(t, cacher); !stale[staleKey(name)] && !stale[allStale] {
				t.Errorf("one connection got %s when the other had only %v", got, stale)
			}
		})
	}
}

func closeConnections(conns ...*harness.Conn) {
	for _, c := range conns {
		_ = c.Close()
	}
}

func TestFrozenBackendClearsTheCachesOfAPoolOnce(t *testing.T) {
	t.Parallel()
	s := startTrackingSite(t, "--data-timeout", "1h") // which would also clear the caches
	cachers := []*harness.Conn{s.client("CLIENT TRACKING ON; GET user"), s.client("CLIENT TRACKING ON; GET other")}
	locker := s.client("CLIENT TRACKING ON OPTIN")
	s.backend.Freeze()
	defer s.backend.Thaw()
	expect(t, locker, "+OK", "SET", "lock:first", "me", "NX", "EX", "600")
	for _, c := range cachers {
		expectNext(t, c, allStale)
	}
	expect(t, locker, "+OK", "SET", "lock:second", "me", "NX", "EX", "600")
	for _, c := range cachers {
		expect(t, c, "+PONG", "PING")
	}
}

func TestLostLeaseClearsTheCachesOfAPool(t *testing.T) {
	t.Parallel()
	s := startTrackingSite(t)
	locker := s.client("CLIENT TRACKING ON OPTIN; SET lock:a me NX EX 600")
	cacher := s.client("CLIENT TRACKING ON; GET user")
	on(t, s.writer, "DEL", "lock:a")
	callCaching(t, locker, "REDLOCK KEEP lock:a me 600000")
	expectNext(t, cacher, allStale)
}

func TestFrozenBackendSparesTheCachesOfOtherClients(t *testing.T) {
	t.Parallel()
	s := startTrackingSite(t, "--data-timeout", "1h")
	cacher := s.client("CLIENT TRACKING ON; GET user")
	lockers := []*harness.Conn{s.client("PING"), s.client("CLIENT TRACKING ON; CLIENT TRACKING OFF"), s.client("CLIENT TRACKING ON; RESET")}

	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	conn, err := dialer.DialContext(t.Context(), "tcp", s.proxy.Addr)
	if err != nil {
		t.Fatal(err)
	}
	otherHost := harness.NewConn(conn)
	defer closeConnections(otherHost)
	expectReplies(t, otherHost, "HELLO 3; CLIENT TRACKING ON OPTIN", "[^-]*")

	s.backend.Freeze()
	defer s.backend.Thaw()
	for i, c := range append(lockers, otherHost) {
		expect(t, c, "+OK", "SET", fmt.Sprint("lock:", i), "me", "NX", "EX", "600")
		if stale := queuedInvalidations(t, cacher); len(stale) > 0 {
			t.Errorf("connection %d has cleared the cache: %v", i, stale)
		}
	}
}

func TestConnectionsWithoutTrackingSendNoPing(t *testing.T) {
	t.Parallel()
	const acquires = 500
	s := startTrackingSite(t)
	s.client("CLIENT TRACKING ON; GET user")
	for i, setup := range []string{"PING", "CLIENT TRACKING ON; CLIENT TRACKING OFF", "CLIENT TRACKING ON; RESET"} {
		c := s.client(setup)
		do(t, s.backend.Addr(), "CONFIG", "RESETSTAT")
		for n := range acquires {
			expect(t, c, "+OK", "SET", fmt.Sprint("lock:", i, ":", n), "me", "NX", "EX", "600")
		}
		// The margin is for the keep-alives and for the proxies' probes.
		if pings := backendCalls(t, s.backend, "ping"); pings > acquires/2 {
			t.Errorf("%s: %d acquires caused %d PINGs", setup, acquires, pings)
		}
	}
}

// rueidis turns tracking on by default, even if it only locks.
func TestLockRepliesNeedAPingOnlyOnceSomeClientCaches(t *testing.T) {
	t.Parallel()
	const acquires = 100
	s := startTrackingSite(t)
	locker := s.client("GET user; CLIENT TRACKING ON OPTIN")
	pingsOfAcquires := func() int {
		do(t, s.backend.Addr(), "CONFIG", "RESETSTAT")
		for range acquires {
			callCaching(t, locker, "SET lock:a me NX EX 600")
		}
		return backendCalls(t, s.backend, "ping")
	}
	// The margin is for the keep-alives and for the proxies' probes.
	if pings := pingsOfAcquires(); pings > acquires/2 {
		t.Errorf("while no client caches, %d acquires caused %d PINGs", acquires, pings)
	}

	on(t, s.writer, "HELLO", "3")
	expectReplies(t, s.writer, "CLIENT TRACKING ON; GET user", "[^-]*")
	eventually(t, soon, func() error {
		if pings := pingsOfAcquires(); pings < acquires {
			return fmt.Errorf("while a client of the other proxy caches, %d acquires caused only %d PINGs", acquires, pings)
		}
		return nil
	})
}

func TestLockReplyNeedsOnePingForAnyNumberOfSources(t *testing.T) {
	t.Parallel()
	const sources, acquires = 20, 50
	s := startTrackingSite(t)
	target := s.client("PING")
	redirect := "CLIENT TRACKING ON OPTIN REDIRECT " + clientIDOf(t, target) + "; CLIENT CACHING YES; GET user"
	var source *harness.Conn
	for range sources {
		source = s.client(redirect)
	}
	for name, c := range map[string]*harness.Conn{"target": target, "source": source} {
		do(t, s.backend.Addr(), "CONFIG", "RESETSTAT")
		for i := range acquires {
			callCaching(t, c, fmt.Sprint("SET lock:", name, i, " me NX EX 600"))
		}
		// The margin is for the keep-alives and for the proxies' probes.
		if pings := backendCalls(t, s.backend, "ping"); pings > acquires*sources/2 {
			t.Errorf("%d acquires of the %s caused %d PINGs", acquires, name, pings)
		}
	}
}

func TestSourcesOfOneTargetAreIndependent(t *testing.T) {
	t.Parallel()
	s := startTrackingSite(t)
	first, second := s.client("PING"), s.client("PING")
	toFirst := "CLIENT TRACKING ON REDIRECT " + clientIDOf(t, first)
	leaves, moves := s.client(toFirst+"; GET a"), s.client(toFirst+"; GET b")
	s.client(toFirst + "; GET c")
	expectReplies(t, leaves, "CLIENT TRACKING OFF", "OK")
	expectReplies(t, moves, "CLIENT TRACKING ON REDIRECT "+clientIDOf(t, second), "OK")
	awaitReplyAt(t, "tracking_clients:2", s.backend.Addr(), "INFO", "clients")
	for _, key := range []string{"a", "b", "c"} {
		on(t, s.writer, "SET", key, "new")
	}
	for c, want := range map[*harness.Conn]string{first: staleKey("c"), second: staleKey("b")} {
		got := allStale // which a slow backend may cause
		for got == allStale {
			got = nextReply(t, c)
		}
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestLostRedirectionRestartsTheTrackingOfEverySource(t *testing.T) {
	t.Parallel()
	s := startTrackingSite(t)
	target := s.client("PING")
	redirect := "CLIENT TRACKING ON REDIRECT " + clientIDOf(t, target) + "; GET user"
	sources := []*harness.Conn{s.client(redirect), s.client(redirect)}
	_, sink, _ := strings.Cut(strings.ReplaceAll(do(t, s.backend.Addr(), "CLIENT", "LIST"), "redir=-1", ""), "redir=")
	var id int
	if _, err := fmt.Sscanf(sink, "%d", &id); err != nil {
		t.Fatal(err)
	}
	do(t, s.backend.Addr(), "CLIENT", "KILL", "ID", fmt.Sprint(id))
	expectNext(t, target, allStale)
	awaitReplyAt(t, "tracking_clients:0", s.backend.Addr(), "INFO", "clients")
	for i, source := range sources {
		key := fmt.Sprint("key", i)
		on(t, source, "GET", key)
		on(t, s.writer, "SET", key, "new")
		for nextReply(t, target) != staleKey(key) {
			t.Log("the end of another connection has cleared the cache")
		}
	}
}

// A drain or a load balancer spreads a pool over proxies, so the one that grants may know of no cache.
func TestInvalidationPrecedesAGrantThroughAnotherProxy(t *testing.T) {
	t.Parallel()
	backend, m := startBackend(t), startMasters(t, 3)
	relays, addrs := relayed(t, masters{backend})
	connect := func(backend, commands string) *harness.Conn {
		return (&trackingSite{t: t, proxy: startProxy(t, m, "--data", backend, "--lock-keys", "lock:*")}).client(commands)
	}
	writer := connect(backend.Addr(), "PING")
	cacher, locker := connect(addrs[0], "CLIENT TRACKING ON; GET user"), connect(addrs[0], "CLIENT TRACKING ON OPTIN")
	relays[0].Delay(40 * time.Millisecond)
	on(t, writer, "SET", "user", "new")
	got, _ := callCaching(t, locker, "SET lock:a me NX EX 600")
	if stale := queuedInvalidations(t, cacher); !stale[staleKey("user")] {
		t.Errorf("one connection got %s when the other had only %v", got, stale)
	}
}
