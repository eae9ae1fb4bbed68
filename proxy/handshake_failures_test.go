package proxy

import (
	"slices"
	"strings"
	"testing"

	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/cluster"
	"redlock-proxy/proxy/internal/status/locktest"
)

// askLine sends one command and returns its reply, which may be an error.
func (c *testConn) askLine(line string) string {
	c.t.Helper()
	var args []string
	for _, word := range locktest.Words(line) {
		args = append(args, string(word))
	}
	return c.ask(args...)
}

// connectAfter connects and sends some commands.
func connectAfter(t *testing.T, addr string, lines ...string) *testConn {
	t.Helper()
	c := dial(t, addr)
	for _, line := range lines {
		c.askLine(line)
	}
	return c
}

// listedReasons returns the reason of each row of REDLOCK FAILURES.
func listedReasons(c *testConn) (reasons []string) {
	for line := range strings.Lines(c.askLine("REDLOCK FAILURES COUNT 100")) {
		for _, word := range strings.Fields(line) {
			if slices.Contains([]string{"hint", "invalid", "not_served", "no_permission", "unsupported", "auth"}, word) {
				reasons = append(reasons, word)
				break
			}
		}
	}
	return reasons
}

func wantOnlyHints(t *testing.T, c *testConn) {
	t.Helper()
	if slices.ContainsFunc(listedReasons(c), func(reason string) bool { return reason != "hint" }) {
		t.Errorf("got %s, want only hints", c.askLine("REDLOCK FAILURES COUNT 100"))
	}
}

func TestHandshakesAreNoFailures(t *testing.T) {
	for _, h := range handshakes {
		t.Run(h.client, func(t *testing.T) {
			s, addr := serveEmbeddedWith(t, Config{RequirePass: h.password})
			c, operator := connectAfter(t, addr), connectAfter(t, addr)
			for _, x := range h.lines {
				if strings.HasPrefix(x.line, "SUBSCRIBE") { // a subscriber has a connection of its own
					connectAfter(t, addr, x.line)
				} else {
					c.askLine(x.line)
				}
			}
			if h.password != "" {
				operator.askLine("AUTH " + h.password)
			}
			wantOnlyHints(t, operator)
			for _, name := range []string{`errors_total{cause="client"}`, `errors_total{cause="unsupported"}`, "commands_refused_total"} {
				if got := metric(t, s, name); got != "0" {
					t.Errorf("%s is %s, want 0", name, got)
				}
			}
		})
	}
}

func TestRedissonsProbeOnTheClusterPortIsNoFailure(t *testing.T) {
	s, c := newTestServer(t)
	c.Cluster = new(cluster.Node)
	var cause fault.Cause
	_, _, later := s.admin.Serve(c, locktest.Words("PUBSUB SHARDNUMSUB 0"), nil, &cause)
	if reply := later(t.Context(), nil); reply[0] != '-' || cause != fault.None {
		t.Errorf("got %q with cause %d, want an error that does not count", reply, cause)
	}
	if c.IsProbe(locktest.Words("CLUSTER SLOTS")) {
		t.Error("CLUSTER SLOTS counts as a probe, although Cluster clients need it")
	}
}

func TestCommandsThatResembleProbesAreFailures(t *testing.T) {
	for line, want := range map[string]string{
		"SENTINEL get-master-addr-by-name locks": "not_served",
		"WAITAOF 1 0 100":                        "not_served",
		"HELLO 3 SETNAME":                        "invalid",
		"CLUSTER KEYSLOT a":                      "invalid",
	} {
		if got := listedReasons(connectAfter(t, serveEmbedded(t), line)); !slices.Contains(got, want) {
			t.Errorf("%s: got %q, want %s", line, got, want)
		}
	}
}

func TestProbeWithoutALoginIsAFailure(t *testing.T) {
	_, addr := serveEmbeddedWith(t, Config{RequirePass: "pw"})
	if got := listedReasons(connectAfter(t, addr, "CLUSTER SLOTS", "AUTH pw")); !slices.Contains(got, "invalid") {
		t.Errorf("got %q, want invalid", got)
	}
}

func TestDeniedProbesAreHints(t *testing.T) {
	var cfg Config
	withUsers(t, "user default on nopass ~* &* +@all", "user app on >p ~lock:* +set +get +subscribe")(&cfg)
	_, addr := serveEmbeddedWith(t, cfg)
	app, operator := connectAfter(t, addr, "AUTH app p"), connectAfter(t, addr)
	for _, line := range []string{
		"CLIENT SETINFO LIB-NAME a", "CLIENT MAINT_NOTIFICATIONS ON", "CLIENT ID", "CONFIG GET databases", "INFO server",
		"CLUSTER NODES", "GET __Booksleeve_TieBreak", "SUBSCRIBE __Booksleeve_MasterChanged",
	} {
		if got := app.askLine(line); !strings.HasPrefix(got, "-NOPERM") {
			t.Errorf("%s: got %q, want NOPERM", line, got)
		}
	}
	wantOnlyHints(t, operator)
	app.askLine("CONFIG GET *")
	app.askLine("GET page")
	if got := listedReasons(operator); len(slices.DeleteFunc(got, func(r string) bool { return r != "no_permission" })) != 2 {
		t.Errorf("got %s, want two denials", operator.askLine("REDLOCK FAILURES"))
	}
}

// Most libraries send a script's digest first, and its text only after NOSCRIPT.
func TestUnknownScriptIsAFailureUntilItsTextArrives(t *testing.T) {
	_, withBackend := serveData(t)
	for _, addr := range []string{serveEmbedded(t), withBackend} {
		for _, key := range []string{"lock:a", "page"} {
			script := `"return redis.call('exists',KEYS[1]) --` + key + `"`
			call := "EVALSHA " + digestOf(script) + " 1 " + key
			c := connectAfter(t, addr, call, call)
			if got := listedReasons(c); key == "lock:a" && !slices.Contains(got, "invalid") {
				t.Errorf("got %q before the text, want invalid", got)
			}
			dial(t, addr).exchange("EVAL "+script+" 1 "+key, ":0") // a pool may use another connection
			if wantOnlyHints(t, c); len(listedReasons(c)) == 0 {
				t.Error("NOSCRIPT is not listed")
			}
		}
	}
}
