package e2e

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// killTranscript sends one CLIENT KILL to a server with three clients. It returns the reply, and the
// clients that are still listed and connected.
func killTranscript(t *testing.T, addr, arguments string) string {
	t.Helper()
	self, idle, subscriber := dial(t, addr), dial(t, addr), dial(t, addr)
	names := strings.NewReplacer("$id", on(t, idle, "CLIENT", "ID")[1:], "$me", on(t, self, "CLIENT", "ID")[1:],
		"$addr", idle.LocalAddr().String(), "$own", self.LocalAddr().String(), "$server", addr)
	on(t, subscriber, "SUBSCRIBE", "channel")
	self.Queue(strings.Fields("CLIENT KILL " + names.Replace(arguments))...)
	self.Queue("CLIENT", "LIST")
	if err := self.Flush(); err != nil {
		t.Fatal(err)
	}
	reply, err := self.Read()
	if err != nil {
		t.Fatalf("CLIENT KILL %s: %v", arguments, err)
	}
	list, _ := self.Read() // there is none if the client killed itself
	commands := regexp.MustCompile(`cmd=\S+`).FindAllString(list, -1)
	slices.Sort(commands)
	for _, c := range []*harness.Conn{self, idle, subscriber} {
		quit, _ := c.Do("QUIT")
		reply += " " + quit + ","
	}
	wantText(t, func() string { return do(t, addr, "INFO", "clients") }, `connected_clients:1\r`)
	return reply + strings.Join(commands, " ")
}

func checkClientKill(t *testing.T, more ...string) {
	redis, p := startRedis(t), startProxy(t, startMasters(t, 3))
	for _, arguments := range append(more,
		"", "$addr", "$own", "nobody", "ID $id", "ID $me", "id $me skipme no", "ID $me ID $id", "ID $id TYPE pubsub", "ID 0", "ID x", "ID 1 2",
		"ADDR $addr", "LADDR $server", "LADDR $addr", "TYPE normal", "TYPE PUBSUB", "TYPE master", "TYPE slave", "TYPE x",
		"USER default", "USER nobody", "SKIPME yes", "SKIPME no", "SKIPME no SKIPME yes", "SKIPME x", "COLOR red",
	) {
		if got, want := killTranscript(t, p.Addr, arguments), killTranscript(t, redis.Addr(), arguments); got != want {
			t.Errorf("CLIENT KILL %s:\ngot  %s\nwant %s", arguments, got, want)
		}
	}
	for _, addr := range []string{redis.Addr(), p.Addr} {
		do(t, addr, "SCRIPT", "LOAD", "return 1")
		if info := do(t, addr, "INFO", "memory"); !regexp.MustCompile(`number_of_cached_scripts:1\D`).MatchString(info) {
			t.Errorf("INFO does not count one script: %s", info)
		}
	}
}

func TestClientKillIsLikeRedis(t *testing.T) {
	t.Parallel()
	checkClientKill(t)
}

func TestClientKillIsLikeRedis8(t *testing.T) {
	useServerFrom(t, "TEST_REDIS8_SERVER")
	checkClientKill(t, "MAXAGE 100000", "MAXAGE 0", "MAXAGE x")
}

func TestConfigSetCannotCutOffTheBackend(t *testing.T) {
	t.Parallel()
	backend := startRedis(t)
	_, nat := relayed(t, masters{backend}) // so the proxy's address has another port
	p := startProxy(t, startMasters(t, 3), "--data", "redis://"+nat[0], "--lock-keys", "lock:*")
	c := dial(t, p.Addr)
	for _, before := range [][]string{nil, {"MULTI"}, {"MULTI", "SET page 1"}} {
		for _, pairs := range []string{"RequirePass secret", "hz 11 port 0", "bind ::1"} {
			for _, command := range before {
				on(t, c, strings.Fields(command)...)
			}
			if got := on(t, c, strings.Fields("CONFIG SET "+pairs)...); !strings.Contains(got, "would cut the proxy off") || strings.Contains(got, "secret") {
				t.Fatalf("CONFIG SET %s after %q: got %s", pairs, before, got)
			}
			if before != nil && !strings.HasPrefix(on(t, c, "EXEC"), "-EXECABORT") {
				t.Fatalf("the transaction %q was not aborted", before)
			}
		}
	}
	expect(t, c, "+OK", "CONFIG", "SET", "requirepass", "", "bind", "127.0.0.1", "protected-mode", "yes", "hz", "12")
	expect(t, c, "+OK", "CONFIG", "SET", "masterauth", "requirepass", "port", fmt.Sprint(backend.Port))
	expect(t, dial(t, backend.Addr()), ":0", "EXISTS", "page")
	expect(t, dial(t, p.Addr), "+OK", "WATCH", "page")
}

func TestSentinelPortRefusesClientKill(t *testing.T) {
	t.Parallel()
	p := startSentinelProxy(t, startMasters(t, 1).addrs())
	if got := do(t, p.sentinel, "CLIENT", "KILL", "TYPE", "normal"); !strings.HasPrefix(got, "-ERR unknown command") {
		t.Errorf("got %s, want a refusal", got)
	}
}
