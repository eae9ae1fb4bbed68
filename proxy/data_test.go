package proxy

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	direct "redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/proxy/internal/data"
)

// serveData starts a server that keeps the locks lock:* and passes on everything else.
func serveData(t testing.TB, change ...func(*Config)) (redis *realredis.Server, addr string) {
	t.Helper()
	redis, _, addr = runData(t, change...)
	return redis, addr
}

func runData(t testing.TB, change ...func(*Config)) (redis *realredis.Server, s *Server, addr string) {
	t.Helper()
	quiet := slog.New(slog.DiscardHandler)
	locks := openMasters(t)
	redis = realredis.Run(t)
	behind := data.Open(data.Config{Addr: direct.Addr{Address: redis.Addr}, LockKeys: []string{"lock:*"}, Logger: quiet})
	t.Cleanup(behind.Close)
	cfg := Config{Locks: locks, Data: behind, OpTimeout: opTimeout, Logger: quiet}
	for _, f := range change {
		f(&cfg)
	}
	eventually(t, "the data Redis is known", func() bool { _, known := behind.Describe([][]byte{[]byte("GET")}); return known })
	s, addr = serveLocks(t, cfg)
	return redis, s, addr
}

// sayAll sends commands at once, one a line, and returns everything that comes back. The
// last command is a QUIT.
func sayAll(t testing.TB, addr string, lines ...string) string {
	t.Helper()
	c := dial(t, addr)
	var together []byte // as arrays: lines are served one by one
	for _, line := range append(lines, "QUIT") {
		if strings.Contains(line, `"`) {
			together = append(together, line+"\r\n"...)
		} else {
			together = direct.AppendCommand(together, strings.Fields(line)...)
		}
	}
	go c.Write(together)
	all, err := io.ReadAll(c)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSuffix(string(all), "+OK\r\n")
}

// TestWhatIsNoLockIsAnsweredByItsRedis, to the byte, whatever comes at once.
func TestWhatIsNoLockIsAnsweredByItsRedis(t *testing.T) {
	redis, addr := serveData(t)
	server := identify(t, redis.Addr)
	for _, lines := range [][]string{
		{"SET a 1", "GET a", "INCR a", "LPUSH a x", "NONSENSE a", "GET", "MGET a b c", "GET a", "DEL a b c"},
		{"XADD s 1-1 f v", "XLEN s", "XREAD COUNT 5 STREAMS s 0", "HSET h f 1 g 2", "HGETALL h", "ZADD z 1.5 m", "ZRANGE z 0 -1 WITHSCORES", "PFADD p a", "FLUSHDB"},
		{"HSET h f 1 g 2", "HGETALL h", "ZADD z 1.5 m", "ZRANGE z 0 -1 WITHSCORES", "GET nothing", "SMEMBERS nothing", "FLUSHALL"},
		{"SELECT 3", "SET a three", "SELECT 0", "GET a", "SELECT 3", "GET a", "DBSIZE", "FLUSHDB"},
		{"MULTI", "PING", "SET a 1", "INCR a", "EXEC", "MULTI", "SET a 2", "DISCARD", "GET a", "MULTI", "EXEC", "EXEC", "DISCARD"},
		{"MULTI", "SET a 1", "NONSENSE", "EXEC", "MULTI", "SET a", "EXEC", "MULTI", "LPUSH a 1", "INCR a", "EXEC", "GET a"},
		{"WATCH a", "SET a 5", "MULTI", "INCR a", "EXEC", "GET a", "WATCH a", "MULTI", "INCR a", "EXEC", "WATCH a", "SET a 1", "UNWATCH", "MULTI", "GET a", "EXEC"},
		{"WATCH a", "SET a 5", "MULTI", "DISCARD", "MULTI", "GET a", "EXEC", "MULTI", "MULTI", "GET a", "WATCH b", "EXEC"},
		{"MULTI", "SET a 1", "DISCARD x", "GET a", "EXEC", "GET a", "MULTI", "SET a 1", "EXEC x", "GET a"},
		{"MULTI", "PUBLISH c m", "ECHO x", "SET a 1", "EXEC", "MULTI", "PUBLISH c m", "EXEC", "MULTI", "KEYS *", "EXEC", "FLUSHALL"},
		{"EVAL \"return redis.call('set',KEYS[1],ARGV[1])\" 1 a b", "GET a", "EVAL \"return {1,2,{3}}\" 0", "EVALSHA 1234567890123456789012345678901234567890 1 a"},
		{"SCRIPT LOAD \"return 1\"", "SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db 1234567890123456789012345678901234567890", "EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0", "SCRIPT FLUSH",
			"SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db", "EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 1 a", "SCRIPT LOAD \"return (\""},
		{"RPUSH q a b", "BLPOP q 0", "BLPOP q 0", "BLPOP q 0.01", "LLEN q", "SORT q", "OBJECT ENCODING a", "CONFIG GET maxmemory-policy", "TYPE a", "PUBLISH nobody x"},
		slices.Repeat([]string{"SET a 1", "INCR a", "NONSENSE", "LPUSH a x", "SETRANGE b 3000 x", "GET b", "GET a"}, 100),
	} {
		for _, hello := range []string{"PING", "HELLO 3"} {
			all := append([]string{hello}, lines...)
			redis.Must("FLUSHALL")
			want := sayAll(t, redis.Addr, all...)
			redis.Must("FLUSHALL")
			got := sayAll(t, addr, all...)
			if hello != "PING" { // which tells about the connection
				want, got = afterHello(t, want), afterHello(t, got)
			}
			if got != server.Reconcile(got, want) {
				t.Errorf("%s, %q\nredis %q\nproxy %q", hello, lines, want, got)
			}
		}
	}
}

// TestLocksAreKeptApart by their keys alone.
func TestLocksAreKeptApart(t *testing.T) {
	redis, addr := serveData(t)
	c := dial(t, addr)
	for _, tt := range []struct{ line, want string }{
		{"SET lock:a t NX PX 60000", "+OK"},
		{"SET lock:a u NX PX 60000", "$-1"},
		{"SET cache:{lock:a} 1", "+OK"},
		{"RPUSH lock-signal:a 1", ":1"},
		{"SET other 1", "+OK"},
		{"PUBLISH lock:a m", ":0"},
		{"EVAL \"return redis.call('exists',ARGV[1])\" 0 lock:a", ":1"},
		{"REDLOCK LOCK elsewhere t 60000", "-ERR redlock-proxy: \"elsewhere\" does not match --lock-keys"}, {"SET elsewhere t NX PX 1", "+OK"}, {"DEL elsewhere", ":"},
		{"RENAME other lock:a", "-ERR redlock-proxy: by --lock-keys \"lock:a\" is a lock and \"other\" is not: they are on different servers, so no command, script or transaction can use both"},
		{"EVAL \"return 1\" 2 lock:a other", "-ERR redlock-proxy: by --lock-keys \"lock:a\""},
		{"COPY other lock:b", "-ERR redlock-proxy: by --lock-keys \"lock:b\""},
		{"XREAD COUNT 1 STREAMS other lock:b 0 0", "-ERR redlock-proxy: by --lock-keys \"lock:b\""},
		{"ZUNIONSTORE other 2 a lock:b", "-ERR redlock-proxy: by --lock-keys \"lock:b\""},
		{"SORT other STORE lock:b", "-ERR redlock-proxy: by --lock-keys \"lock:b\""},
		{"XADD lock:a 1-1 a b", "-ERR redlock-proxy: XADD is not served"},
		{"DBSIZE", ":1"},
		{"FLUSHALL", "+OK"},
		{"EXISTS lock:a", ":1"},
		{"MULTI", "+OK"}, {"GET lock:a", "+QUEUED"}, {"GET other", "-ERR redlock-proxy: by"}, {"EXEC", "-EXECABORT"},
		{"MULTI", "+OK"}, {"GET other", "+QUEUED"}, {"GET lock:a", "-ERR redlock-proxy: by"}, {"EXEC", "-EXECABORT"},
		{"WATCH other", "+OK"}, {"WATCH lock:a", "-ERR redlock-proxy: by"}, {"MULTI", "+OK"}, {"DEL lock:a", "-ERR redlock-proxy: by"}, {"EXEC", "-EXECABORT"},
		{"WATCH lock:a", "+OK"}, {"WATCH other", "-ERR redlock-proxy: by"}, {"MULTI", "+OK"}, {"SET other 1", "-ERR redlock-proxy: by"}, {"EXEC", "-EXECABORT"},
		{"WATCH lock:a", "+OK"}, {"PEXPIRE lock:a 900000", ":1"}, {"MULTI", "+OK"}, {"PUBLISH free m", "+QUEUED"}, {"EXEC", "*-1"},
		{"MULTI", "+OK"}, {"DEL lock:a", "+QUEUED"}, {"PUBLISH free m", "+QUEUED"}, {"EXEC", "*2"}, {"", ":1"}, {"", ":0"},
		{"EXISTS lock:a", ":0"},
	} {
		if tt.line != "" {
			c.send(tt.line)
		}
		if line, err := c.r.ReadString('\n'); err != nil || !strings.HasPrefix(line, tt.want) {
			t.Fatalf("%s: got %q, %v, want %s", tt.line, line, err, tt.want)
		}
	}
	if got := redis.Must("DBSIZE"); got != ":0" {
		t.Errorf("the data Redis has %s keys", got)
	}
}

// TestOrderHoldsOverBothSides: a lock that is released behind writes is not free before
// they are done.
func TestOrderHoldsOverBothSides(t *testing.T) {
	redis, addr := serveData(t)
	c := dial(t, addr)
	for i := range 200 {
		c.send("SET lock:a t NX PX 60000", "INCR n", "GET lock:a", "INCR n", "DEL lock:a", "ECHO x", "GET n")
		c.want("+OK", fmt.Sprint(":", 2*i+1), "$1", "t", fmt.Sprint(":", 2*i+2), ":1", "$1", "x")
		c.wantBulk(fmt.Sprint(2*i + 2))
	}
	other := dial(t, addr)
	c.send("SET lock:a t NX PX 60000")
	c.want("+OK")
	c.send("BLPOP queue 0", "DEL lock:a")
	other.send("RPUSH unrelated 1", "EXISTS lock:a", "EXISTS lock:a")
	other.want(":1", ":1", ":1")
	redis.Must("RPUSH queue done")
	c.want("*2", "$5", "queue", "$4", "done", ":1")
}

// TestWhatWaitsForNothingBehindItIsHurried also by a command for the other side.
func TestWhatWaitsForNothingBehindItIsHurried(t *testing.T) {
	_, addr := serveData(t)
	c := dial(t, addr)
	c.send("SET lock:a t NX PX 600000")
	c.want("+OK")
	c.send("REDLOCK KEEP lock:a t 600000")
	c.send("GET other")
	if line, err := c.r.ReadString('\n'); err != nil || !strings.Contains(line, "AGAIN") {
		t.Fatalf("got %q, %v", line, err)
	}
	c.want("$-1")
}

// TestALargeReplyIsNotHeld: what a client does not take stays in its Redis.
func TestALargeReplyIsNotHeld(t *testing.T) {
	const size, times = 8 << 20, 8
	redis, addr := serveData(t)
	value := bytes.Repeat([]byte("0123456789abcdef"), size/16)
	w := dial(t, redis.Addr)
	fmt.Fprintf(w, "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$%d\r\n%s\r\n", size, value)
	w.want("+OK")
	c := dial(t, addr)
	c.send(strings.Repeat("GET a\r\n", times) + "SET lock:a t NX PX 600000\r\nPING")
	eventually(t, "replies wait in the data Redis", func() bool {
		w.send("CLIENT LIST")
		head, _ := w.r.ReadString('\n')
		var n int
		fmt.Sscanf(head, "$%d", &n)
		list := make([]byte, n+2)
		io.ReadFull(w.r, list)
		return strings.Contains(string(list), "cmd=get") && !strings.Contains(string(list), "omem=0 tot-mem=0")
	})
	for range times {
		c.want(fmt.Sprint("$", size))
		got := make([]byte, size+2)
		if _, err := io.ReadFull(c.r, got); err != nil || !bytes.Equal(got[:size], value) {
			t.Fatal("another value came back", err)
		}
	}
	c.want("+OK", "+PONG")
	c.send("GET a", "SELECT 3", "GET a", "HELLO 3", "GET a")
	c.want(fmt.Sprint("$", size))
	if _, err := io.CopyN(io.Discard, c.r, size+2); err != nil {
		t.Fatal(err)
	}
	c.want("+OK", "$-1")
}

// TestWhoDoesNotReadHindersNobody, though others wait behind it on the same connection.
func TestWhoDoesNotReadHindersNobody(t *testing.T) {
	const size, clients = 16 << 20, 40
	redis, addr := serveData(t)
	redis.Must(fmt.Sprintf("SETRANGE a %d x", size-1))
	all := make([]*testConn, clients)
	for i := range all {
		all[i] = dial(t, addr)
		all[i].send("GET b")
		all[i].want("$-1")
	}
	if n := clientsAt(t, redis, "connected"); n > clients/2+runtime.GOMAXPROCS(0) {
		t.Errorf("%d clients have %d connections", clients, n)
	}
	redis.Must("CLIENT PAUSE 50") // so that all are under way at once
	for i, c := range all {
		if i%10 == 0 {
			c.send("GET a")
		} else {
			c.send("GET b")
		}
	}
	for i, c := range all {
		if i%10 != 0 {
			c.want("$-1")
		}
	}
}

// TestNobodyIsSentWhereNothingIsHeard: a connection may be dead for a quarter of an hour before
// that is noticed, though its server is back.
func TestNobodyIsSentWhereNothingIsHeard(t *testing.T) {
	t.Parallel()
	var relay *realredis.Relay
	var behind *data.Redis
	_, addr := serveData(t, func(c *Config) {
		relay = realredis.RunRelay(t, c.Data.Address(), nil)
		behind = data.Open(data.Config{Addr: direct.Addr{Address: relay.Addr()}, LockKeys: []string{"lock:*"}, Logger: c.Logger})
		t.Cleanup(behind.Close)
		eventually(t, "the data Redis is known", func() bool { _, known := behind.Describe([][]byte{[]byte("GET")}); return known })
		c.Data = behind
	})
	clients := make([]*testConn, 2*runtime.GOMAXPROCS(0))
	for i := range clients {
		clients[i] = dial(t, addr)
		clients[i].send("GET a")
		clients[i].want("$-1")
	}
	relay.Block()
	for _, c := range clients[:len(clients)/2] { // one on each connection
		c.send("GET a")
	}
	eventually(t, "it is down", func() bool { _, up := behind.State(); return !up })
	relay.OpenNew()
	eventually(t, "it is back", func() bool { _, up := behind.State(); return up })
	for _, c := range clients[len(clients)/2:] {
		c.send("GET a")
		c.want("$-1")
	}
}

// TestAMessageNeverGoesIntoAReply, though that comes in pieces.
func TestAMessageNeverGoesIntoAReply(t *testing.T) {
	const size = 16 << 20
	redis, addr := serveData(t)
	value := bytes.Repeat([]byte("0123456789abcdef"), size/16)
	w := dial(t, redis.Addr)
	fmt.Fprintf(w, "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$%d\r\n%s\r\n", size, value)
	w.want("+OK")
	c, says := dial(t, addr), dial(t, addr)
	c.send("HELLO 3", "SUBSCRIBE c")
	for line := ""; line != "subscribe\r\n"; {
		line, _ = c.r.ReadString('\n')
	}
	c.want("$1", "c", ":1")
	c.send("GET a")
	c.want(fmt.Sprint("$", size)) // the rest waits for us
	got := make([]byte, size+2)
	for piece := 0; piece < len(got); piece += size / 16 {
		says.send("PUBLISH c x")
		says.want(":1")
		if _, err := io.ReadFull(c.r, got[piece:min(piece+size/16, len(got))]); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(got[:size], value) {
		t.Fatal("something is in the middle of the value")
	}
	for range 17 {
		c.want(">3", "$7", "message", "$1", "c", "$1", "x")
	}
	c.send("PING")
	c.want("+PONG")
}

// TestATransactionInAnotherDatabase comes at once with what is in front of it.
func TestATransactionInAnotherDatabase(t *testing.T) {
	redis, addr := serveData(t)
	redis.Must("SETRANGE a 1000000 x")
	var all []byte
	for _, line := range []string{"PING", "GET a", "WATCH b", "SELECT 1", "MULTI", "EXEC", "QUIT"} {
		all = direct.AppendCommand(all, strings.Fields(line)...)
	}
	c := dial(t, addr)
	c.send(string(all))
	c.want("+PONG", "$1000001", strings.Repeat("\x00", 1000000)+"x", "+OK", "+OK", "+OK", "*0", "+OK")
}

// TestTheDataRedisMayBeAwayWhenNothingIsWatched: what could not be watched needs no end.
func TestTheDataRedisMayBeAwayWhenNothingIsWatched(t *testing.T) {
	redis, addr := serveData(t)
	redis.Kill()
	for _, end := range []string{"UNWATCH", "MULTI\r\nDISCARD", "MULTI\r\nSET lock:a t\r\nDISCARD"} {
		c := dial(t, addr)
		c.send("WATCH a")
		if line, err := c.r.ReadString('\n'); err != nil || !strings.HasPrefix(line, "-LOADING") {
			t.Fatalf("got %q, %v", line, err)
		}
		c.send(end, "SET lock:b t PX 60000")
		for range strings.Count(end, "\n") + 2 {
			if line, err := c.r.ReadString('\n'); err != nil || line[0] != '+' {
				t.Fatalf("%q: got %q, %v", end, line, err)
			}
		}
	}
}

// TestEitherSideGoesOnWithoutTheOther, and what is down is said.
func TestEitherSideGoesOnWithoutTheOther(t *testing.T) {
	redis, addr := serveData(t)
	c := dial(t, addr)
	c.send("SET a 1")
	c.want("+OK")
	redis.Kill()
	eventually(t, "the data Redis is missed", func() bool { // an idle connection is opened anew, one that waits is cut
		c = dial(t, addr)
		c.send("GET a")
		line, _ := c.r.ReadString('\n')
		return strings.HasPrefix(line, "-LOADING redlock-proxy: data backend "+redis.Addr+" cannot be reached: ")
	})
	c.send("SET lock:a t NX PX 60000", "DEL lock:a", "ROLE", "SCRIPT LOAD \"return 1\"", "SUBSCRIBE c")
	c.want("+OK", ":1", "*3", "$6", "master", ":0", "*0", "$40", "e0e1f9fabfc9d4800c877a703b823ac0578ff8db", "*3", "$9", "subscribe", "$1", "c", ":1")
	redis.Start()
	c = dial(t, addr)
	eventually(t, "the data Redis is back", func() bool {
		c.send("SET a 1")
		line, _ := c.r.ReadString('\n')
		return line == "+OK\r\n"
	})
	redis.Must("RPUSH q 1")
	c.send("WATCH a")
	c.want("+OK")
	redis.Kill()
	redis.Start()
	c.send("MULTI", "SET a 2", "EXEC") // what it watches is forgotten
	if line, err := io.ReadAll(c.r); err != nil && !strings.Contains(err.Error(), "reset") || strings.Contains(string(line), "*") {
		t.Errorf("got %q, %v; want the end", line, err)
	}
}

// TestADatabaseThatIsNotThere concerns only who asks for it.
func TestADatabaseThatIsNotThere(t *testing.T) {
	redis := realredis.Run(t, "--databases", "1")
	behind := data.Open(data.Config{Addr: direct.Addr{Address: redis.Addr}, Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(behind.Close)
	eventually(t, "the data Redis is known", func() bool { _, known := behind.Describe([][]byte{[]byte("GET")}); return known })
	if _, err := behind.Connect(t.Context(), 3, 2); err == nil || err.Error() != "ERR DB index is out of range" {
		t.Errorf("got %v", err)
	}
	if line, up := behind.State(); !up {
		t.Error(line)
	}
}

// TestWhoHasToPartIsAnswered by the data Redis, too: that ends what is closed in front of it
// in the middle of a large reply.
func TestWhoHasToPartIsAnswered(t *testing.T) {
	const size = 16 << 20
	redis, s, addr := runData(t)
	redis.Must(fmt.Sprintf("SETRANGE a %d x", size-1))
	c := dial(t, addr)
	c.send("PING")
	c.want("+PONG")
	s.Part()
	c.send("GET a")
	c.want(fmt.Sprint("$", size))
	if n, err := io.CopyN(io.Discard, c.r, size+2); err != nil {
		t.Fatalf("%v after %d bytes", err, n)
	}
	c.wantEnd()
	c = dial(t, addr)
	c.send("PING")
	c.want("+PONG")
	s.Part()
	c.send("BLPOP q 0")
	eventually(t, "it waits", func() bool { return waitsAt(t, redis) == 1 })
	for _, sess := range s.list() { // the end does not wait for an element
		sess.drain()
	}
	eventually(t, "it waits no more", func() bool { return waitsAt(t, redis) == 0 })
}

// TestWhoLeavesTakesNothing from a queue that it waited for.
func TestWhoLeavesTakesNothing(t *testing.T) {
	redis, addr := serveData(t)
	for _, leave := range []func(c *testConn){
		func(c *testConn) { c.Close() },
		func(c *testConn) { c.CloseWrite() },
		func(c *testConn) { c.SetLinger(0); c.Close() },
		func(c *testConn) { c.send("QUIT"); c.Close() },
		func(c *testConn) { c.send("DEL lock:a"); c.Close() },
	} {
		c := dial(t, addr)
		c.send("BLPOP q 0")
		eventually(t, "it waits", func() bool { return waitsAt(t, redis) == 1 })
		leave(c)
		eventually(t, "it is gone", func() bool { return waitsAt(t, redis) == 0 })
	}
}

// waitsAt is how many clients wait for an element.
func waitsAt(t testing.TB, redis *realredis.Server) int { return clientsAt(t, redis, "blocked") }

// clientsAt is how many clients there are of a kind.
func clientsAt(t testing.TB, redis *realredis.Server, kind string) (n int) {
	c := realredis.Dial(t, redis.Addr, 2)
	defer c.Close()
	_, rest, _ := strings.Cut(c.Do([]string{"INFO", "clients"})[0], kind+"_clients:")
	fmt.Sscan(rest, &n)
	return n
}

func TestMessagesAreHeardFromBothSides(t *testing.T) {
	redis, addr := serveData(t)
	hears, says := dial(t, addr), dial(t, addr)
	hears.send("SUBSCRIBE c lock:c", "PSUBSCRIBE d*")
	hears.want("*3", "$9", "subscribe", "$1", "c", ":1", "*3", "$9", "subscribe", "$6", "lock:c", ":2", "*3", "$10", "psubscribe", "$2", "d*", ":3")
	for _, tt := range []struct{ line, reply, channel string }{
		{"PUBLISH c x", ":1", "c"},
		{"PUBLISH lock:c x", ":1", "lock:c"},
		{"EVAL \"return redis.call('publish','c','x')\" 1 lock:a", ":1", "c"},
		{"EVAL \"return redis.call('publish','c','x')\" 1 other", ":1", "c"},
	} {
		says.send(tt.line)
		says.want(tt.reply)
		hears.want("*3", "$7", "message", fmt.Sprint("$", len(tt.channel)), tt.channel, "$1", "x")
	}
	redis.Must("PUBLISH down x")
	hears.want("*4", "$8", "pmessage", "$2", "d*", "$4", "down", "$1", "x")
}

func TestUsersHaveTheirRightsOnBothSides(t *testing.T) {
	file := filepath.Join(t.TempDir(), "users.acl")
	users := "user default on nopass ~* &* +@all\n" +
		"user app on >app ~app:* &app:* +@all -@admin -@dangerous -shutdown\n" +
		"user reads on >reads %R~app:* +@read\n" +
		"user calm on >calm ~* &* +@all -@dangerous\n" +
		"user almost on >almost ~* &* +@all -shutdown\n"
	if err := os.WriteFile(file, []byte(users), 0o600); err != nil {
		t.Fatal(err)
	}
	_, addr := serveData(t, func(c *Config) { c.ACLFile = file })
	const noKey, noCommand = "-NOPERM this user has no permissions to access one of the keys used as arguments", "-NOPERM this user has no permissions to run the "
	for _, tt := range []struct{ user, line, want string }{
		{"app", "SET app:a 1", "+OK"},
		{"app", "XADD app:s 1-1 a b", "$3"},
		{"app", "SET b 1", noKey},
		{"app", "XADD b 1-1 a b", noKey},
		{"app", "COPY app:a b", noKey},
		{"app", "EVAL \"return redis.call('get','b')\" 0", noCommand + "'eval' command"},
		{"app", "SORT app:s BY x GET b", noCommand + "'sort' command"},
		{"app", "FLUSHALL", noCommand + "'flushall' command"},
		{"app", "DEBUG SLEEP 0", noCommand + "'debug' command"},
		{"app", "CONFIG REWRITE", noCommand + "'config|rewrite' command"},
		{"app", "PUBLISH b x", "-NOPERM this user has no permissions to access one of the channels"},
		{"calm", "EVAL \"return redis.call('flushall')\" 0", noCommand + "'eval' command"},
		{"calm", "SCRIPT LOAD \"return 1\"", "$40"},
		{"almost", "SHUTDOWN", noCommand + "'shutdown' command"},
		{"almost", "EVAL \"return 1\" 0", ":1"},
		{"reads", "GET app:a", "$1"},
		{"reads", "SET app:a 1", noCommand + "'set' command"},
		{"reads", "XLEN app:s", ":1"},
		{"reads", "GET b", noKey},
	} {
		c := dial(t, addr)
		c.send("AUTH "+tt.user+" "+tt.user, tt.line)
		c.want("+OK")
		if line, err := c.r.ReadString('\n'); err != nil || !strings.HasPrefix(line, tt.want) {
			t.Errorf("%s: %s: got %q, %v, want %s", tt.user, tt.line, line, err, tt.want)
		}
	}
}

// TestWhoHasSomeRightsIsGreetedWithoutTheDataRedis: some clients ask for INFO before all else.
func TestWhoHasSomeRightsIsGreetedWithoutTheDataRedis(t *testing.T) {
	file := filepath.Join(t.TempDir(), "users.acl")
	if err := os.WriteFile(file, []byte("user default on nopass ~lock:* +@all -keys\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	down := data.Open(data.Config{Addr: direct.Addr{Address: "127.0.0.1:1"}, LockKeys: []string{"lock:*"}, Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(down.Close)
	_, addr := serveData(t, func(c *Config) { c.ACLFile, c.Data = file, down })
	c := dial(t, addr)
	c.send("ROLE", "SET lock:a t NX PX 600000")
	c.want("*3", "$6", "master", ":0", "*0", "+OK")
}

// TestATransactionThatMayNotBeRunIsOver on the data Redis, too.
func TestATransactionThatMayNotBeRunIsOver(t *testing.T) {
	file := filepath.Join(t.TempDir(), "users.acl")
	if err := os.WriteFile(file, []byte("user default on nopass ~* &* +@all -exec\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, addr := serveData(t, func(c *Config) { c.ACLFile = file })
	c := dial(t, addr)
	c.send("MULTI", "SET a 1", "EXEC", "GET a")
	c.want("+OK", "+QUEUED", "-EXECABORT Transaction discarded because of: NOPERM this user has no permissions to run the 'exec' command", "$-1")
}

// TestALockThatIsNotProtectedIsToldOf, once for each pattern.
func TestALockThatIsNotProtectedIsToldOf(t *testing.T) {
	_, addr := serveData(t)
	c := dial(t, addr)
	c.send("SET app:mutex t NX PX 1000", "SET lock:a t NX PX 600000", "SET a t EX 5", "SET job:1:run t NX EX 5", "SET job:2:run t EX 5 NX",
		"EVAL \"if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end\" 1 mylock t",
		"EVAL \"return redis.call('incr',KEYS[1])\" 1 counter")
	c.want("+OK", "+OK", "+OK", "+OK", "+OK", ":0", ":1")
	c.send("REDLOCK STATUS")
	const want = "+Possible locks that are not protected (uses: 4): app:mutex, job:*:run, mylock; " +
		"run redlock-proxy advise on the data backend for patterns and a safe procedure, or list keys that may stay there in --data-keys, together with the other keys of their scripts and transactions.\r\n"
	for line := ""; line != want; {
		var err error
		if line, err = c.r.ReadString('\n'); err != nil || strings.Contains(line, "Possible locks") && line != want {
			t.Fatalf("got %q, %v, want %q", line, err, want)
		}
	}
}
