package e2e

import (
	"crypto/tls"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// reset ends a connection with a RST, and without a TLS alert.
func reset(t *testing.T, c *harness.Conn) {
	t.Helper()
	socket := c.Conn
	if secure, ok := socket.(*tls.Conn); ok {
		socket = secure.NetConn()
	}
	if err := socket.(*net.TCPConn).SetLinger(0); err != nil {
		t.Fatal(err)
	}
	_ = socket.Close()
}

// sendPipeline sends commands that are separated by semicolons, with key in place of each @.
// It returns their number.
func sendPipeline(t *testing.T, c *harness.Conn, commands, key string) (n int) {
	t.Helper()
	for command := range strings.SplitSeq(strings.ReplaceAll(commands, "@", key), ";") {
		c.Queue(strings.Fields(command)...)
		n++
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	return n
}

func readReplies(t *testing.T, c *harness.Conn, n int) []string {
	t.Helper()
	replies := make([]string, n)
	for i := range replies {
		var err error
		if replies[i], err = c.Read(); err != nil {
			t.Fatal(err)
		}
	}
	return replies
}

const (
	heldForLong      = "SET @ mine NX EX 9000"
	compareAndDelete = "EVAL return(redis.call('get',KEYS[1])==ARGV[1])and(redis.call('del',KEYS[1])) 1 @ mine"
)

// unreadCommands have taken effect when check returns an integer from least to most.
var unreadCommands = []struct {
	setup, commands, check string
	least, most            int
}{
	{"PING", heldForLong, "EXISTS @", 1, 1},
	{"PING", "SETNX @ mine;EXPIRE @ 600", "TTL @", 1, 601},
	{"PING", "MULTI;SETNX @ mine;EXPIRE @ 600;EXEC", "TTL @", 1, 601},
	{"PING", "MSETNX @ mine @2 mine;EXPIRE @ 600;EXPIRE @2 600", "TTL @2", 1, 601},
	{"PING", "INCR @;EXPIRE @ 600;INCRBY @ 9", "STRLEN @", 2, 2},
	{"PING", heldForLong + ";SET data:@ x;DEL @;APPEND data:@ x", "STRLEN data:@", 2, 2},
	{heldForLong, "EXPIRE @ 600", "TTL @", 1, 601},
	{heldForLong, "SET @ other EX 600", "TTL @", 1, 601},
	{heldForLong, "GET @;DEL @", "EXISTS @", 0, 0},
	{heldForLong, compareAndDelete, "EXISTS @", 0, 0},
	{heldForLong, "WATCH @;MULTI;DEL @;EXEC", "EXISTS @", 0, 0},
	{"MSETNX @ mine @2 mine", "DEL @ @2", "EXISTS @ @2", 0, 0},
	{"MSETNX @ mine @2 mine", "EVAL return(redis.call('del',KEYS[1],KEYS[2])) 2 @ @2", "EXISTS @ @2", 0, 0},
}

func TestCommandsTakeEffectAfterADisconnect(t *testing.T) {
	m, certs, secure := startMasters(t, 3), newPKI(t), freeAddr(t)
	flags := []string{"--data", startRedis(t).Addr(), "--lock-keys", "lock:*"}
	near := startProxy(t, m, flags...)
	relays, addrs := relayed(t, m)
	far := startProxyOn(t, addrs, certs.flags(secure, flags...)...)
	for _, r := range relays {
		r.Delay(10 * time.Millisecond)
	}
	for transport, connect := range map[string]func() *harness.Conn{
		"tcp": func() *harness.Conn { return dial(t, far.Addr) },
		"tls": func() *harness.Conn { return dialTLS(t, secure, certs.config(t, certs.client)) },
	} {
		t.Run(transport+"/reset", func(t *testing.T) { leaveUnread(t, dial(t, near.Addr), connect, reset) })
		t.Run(transport+"/close", func(t *testing.T) {
			leaveUnread(t, dial(t, near.Addr), connect, func(_ *testing.T, c *harness.Conn) { _ = c.Close() })
		})
	}
}

// leaveUnread sends each of unreadCommands on a new connection, which it ends at once.
func leaveUnread(t *testing.T, other *harness.Conn, connect func() *harness.Conn, leave func(*testing.T, *harness.Conn)) {
	key := func(i int) string { return fmt.Sprintf("lock:%s:%d:", t.Name(), i) }
	for i, tt := range unreadCommands {
		if got := readReplies(t, other, sendPipeline(t, other, tt.setup, key(i)))[0]; got[0] == '-' {
			t.Fatalf("%s: %s", tt.setup, got)
		}
		c := connect()
		expect(t, c, "+PONG", "PING")
		sendPipeline(t, c, tt.commands, key(i))
		leave(t, c)
	}
	for i, tt := range unreadCommands {
		eventually(t, soon, func() error {
			got := readReplies(t, other, sendPipeline(t, other, tt.check, key(i)))[0]
			if n, err := strconv.Atoi(got[1:]); err != nil || n < tt.least || n > tt.most {
				return fmt.Errorf("after %s: %s is %s, want %d to %d", tt.commands, tt.check, got, tt.least, tt.most)
			}
			return nil
		})
	}
}

// The client finds its token through a second proxy before the first has heard the masters.
func TestGrantThatARetryHasSeenSurvivesAReset(t *testing.T) {
	m := startMasters(t, 3)
	retry := dial(t, startProxy(t, m).Addr)
	relays, addrs := relayed(t, m)
	far := startProxyOn(t, addrs)
	for _, r := range relays {
		r.Delay(50 * time.Millisecond)
	}
	first := dial(t, far.Addr)
	sendPipeline(t, first, heldForLong, "k")
	waitHeld(t, m, "k", "mine")
	reset(t, first)
	expect(t, retry, `"mine"`, "SET", "k", "mine", "NX", "GET", "EX", "9000")
	rival := dial(t, far.Addr)
	for range 2 { // the second attempt would follow a rollback
		expect(t, rival, "$-1", acquire("k", "rival", lockTTL)...)
	}
}
