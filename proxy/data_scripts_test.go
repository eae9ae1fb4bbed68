package proxy

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/proxy/internal/data"
)

// countingScript returns a script of its own for each name.
func countingScript(name string) string { return "return redis.call('incr',KEYS[1]) --" + name }

func loadOf(script string) string { return `SCRIPT LOAD "` + script + `"` }

// restartBackend returns when the proxies have found the new server, which has no script.
func restartBackend(t *testing.T, backend *realredis.Server, proxies ...*Server) {
	t.Helper()
	backend.Kill()
	for _, s := range proxies {
		awaitBackend(t, s, "has been down")
	}
	backend.Start()
	for _, s := range proxies {
		awaitBackend(t, s, "is up")
	}
}

func TestScriptsOutliveTheBackend(t *testing.T) {
	t.Parallel()
	for name, keys := range map[string]data.Config{
		"lock keys": {LockKeys: []string{"lock:*"}},
		"dry run":   {TryLockKeys: []string{"lock:*"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			backend, s, addr := runData(t, withKeys(t, keys))
			c := dial(t, addr)
			flushed, loaded, asked := countingScript("flushed"), countingScript("loaded"), countingScript("asked")
			queued, long := countingScript("queued"), countingScript(strings.Repeat("x", 60_000))
			c.exchange(loadOf(flushed), "$40", "SCRIPT FLUSH", "+OK", loadOf(loaded), "$40", loadOf(asked), "$40",
				evalOf(queued, "1 n"), ":1", evalOf(long, "1 n"), ":2")

			restartBackend(t, backend, s)
			c.send(evalSHAOf(loaded, "1 n"), evalSHAOf(long, "1 n"), evalSHAOf(loaded, "1 n"))
			c.want(":1", ":2", ":3")
			c.exchange("MULTI", "+OK", "INCR n", "+QUEUED", evalSHAOf(queued, "1 n"), "+QUEUED", "EXEC", "*2 :4 :5",
				"SCRIPT EXISTS "+digestOf(asked)+" "+digestOf(flushed), "*2 :1 :0", evalSHAOf(flushed, "1 n"), "-NOSCRIPT")
			if stats := sayAll(t, backend.Addr, "INFO commandstats"); strings.Contains(stats, "cmdstat_eval:") {
				t.Errorf("a call was sent with its text: %s", stats)
			}
		})
	}
}

func TestScriptsOutliveAFailoverOfTheBackend(t *testing.T) {
	t.Parallel()
	old, promoted := realredis.Run(t), realredis.Run(t)
	var target atomic.Pointer[realredis.Server]
	target.Store(old)
	s, addr := serveBackend(t, movableAddress(t, &target), patience)
	c, script := dial(t, addr), countingScript("")
	c.exchange(loadOf(script), "$40", evalSHAOf(script, "1 n"), ":1")
	old.Must("REPLICAOF " + strings.Replace(promoted.Addr, ":", " ", 1))
	awaitBackend(t, s, "replica")
	target.Store(promoted)
	awaitBackend(t, s, "is up")
	c.exchange(evalSHAOf(script, "1 n"), ":1")
}

func TestCallsThatWaitedForTheBackendFindTheirScript(t *testing.T) {
	t.Parallel()
	backend, s, addr := runData(t, withKeys(t, data.Config{LockKeys: []string{"lock:*"}, DataWait: patience}))
	script := countingScript("")
	dial(t, addr).exchange(evalOf(script, "1 n"), ":1")
	backend.Kill()
	awaitBackend(t, s, "has been down")
	var waiting []*testConn
	for range 20 {
		c := dial(t, addr)
		c.send(evalSHAOf(script, "1 n"))
		waiting = append(waiting, c)
	}
	backend.Start()
	for _, c := range waiting {
		if reply, err := realredis.ReadReply(c.r); err != nil || reply[0] != ':' {
			t.Fatalf("got %q, %v; want a number", reply, err)
		}
	}
	stats := strings.ReplaceAll(sayAll(t, backend.Addr, "INFO commandstats"), "|load", "") // Redis 6 counts no subcommands
	if !strings.Contains(stats, "cmdstat_script:calls=1,") {
		t.Errorf("want one SCRIPT LOAD: %s", stats)
	}
}

// A client that has reconnected sends the text again. That must not count before the backend has run it.
func TestQueuedEvalDoesNotHideThatTheBackendLacksItsScript(t *testing.T) {
	t.Parallel()
	backend, s, addr := runData(t)
	idle, script := dial(t, addr), countingScript("")
	idle.exchange(evalOf(script, "1 n"), ":1")
	restartBackend(t, backend, s)
	dial(t, addr).exchange("MULTI", "+OK", evalOf(script, "1 n"), "+QUEUED")
	idle.exchange(evalSHAOf(script, "1 n"), ":1")
}

func TestScriptOfAnEvalDuringAnOutageReachesTheBackend(t *testing.T) {
	t.Parallel()
	backend, s, addr := runData(t)
	c, script := dial(t, addr), countingScript("")
	backend.Kill()
	awaitBackend(t, s, "has been down")
	c.exchange(evalOf(script, "1 n"), "-LOADING")
	backend.Start()
	awaitBackend(t, s, "is up")
	c.exchange(evalSHAOf(script, "1 n"), ":1")
}

func TestScriptsOutliveABackendThatForbidsScriptLoad(t *testing.T) {
	t.Parallel()
	backend, s, addr := runData(t)
	const reads = "return redis.call('exists',KEYS[1])"
	c, script := dial(t, addr), countingScript("")
	c.exchange(evalOf(script, "1 n"), ":1", evalOf(reads, "1 n"), ":1")
	restartBackend(t, backend, s)
	backend.Must("ACL SETUSER default -script")
	c.exchange(evalSHAOf(script, "1 n"), ":1", evalSHAOf(script, "1 n"), ":2", "EVALSHA_RO "+digestOf(reads)+" 1 n", ":1")
	if stats := sayAll(t, backend.Addr, "INFO errorstats"); !strings.Contains(stats, "errorstat_NOPERM:count=2\r") {
		t.Errorf("want one attempt to load each script: %s", stats)
	}
}

func TestLockScriptDoesNotWaitForTheBackend(t *testing.T) {
	t.Parallel()
	backend := realredis.Run(t)
	_, addr := serveBackend(t, backend.Addr, 10*patience)
	c, script := dial(t, addr), "return redis.call('exists',KEYS[1])"
	c.exchange(evalOf(script, "1 n"), ":0")
	testenv.Suspend(t, backend)
	c.exchange(evalSHAOf(script, "1 lock:a"), ":0")
}

func TestScriptFlushThatTheBackendRefusesKeepsLockScripts(t *testing.T) {
	t.Parallel()
	backend, addr := serveData(t)
	backend.Must("ACL SETUSER default -script|flush")
	dial(t, addr).exchange(loadOf(prefixedAcquire), "$40", "SCRIPT FLUSH", "-NOPERM", evalSHAOf(prefixedAcquire, "1 a t"), "+OK")
}

func TestScriptCommandsInATransactionReplyLikeRedis(t *testing.T) {
	t.Parallel()
	plain := realredis.Run(t)
	_, addr := serveData(t)
	server, script := identify(t, plain.Addr), countingScript("")
	load, call, exists := loadOf(script), evalSHAOf(script, "1 n"), "SCRIPT EXISTS "+digestOf(script)
	for name, lines := range testenv.Sorted(map[string][]string{
		"load":            {"MULTI", load, "EXEC", call, exists},
		"load and call":   {"MULTI", "PING", exists, load, exists, call, "EXEC"},
		"discarded load":  {"MULTI", load, "DISCARD", call, exists, "MULTI", "SELECT 0", "EXEC", call},
		"aborted load":    {"MULTI", load, "GET", "EXEC", call, "WATCH n", "INCR n", "MULTI", load, "EXEC", call},
		"flush":           {load, "MULTI", "SCRIPT FLUSH", "EXEC", call, exists},
		"load and flush":  {"MULTI", load, "SCRIPT FLUSH ASYNC", "EXEC", call, exists},
		"flush and load":  {"MULTI", "SCRIPT FLUSH", load, "SELECT 1", "EXEC", exists, "GET n", "SELECT 0"},
		"discarded flush": {load, "MULTI", "SCRIPT FLUSH", "DISCARD", exists},
		"invalid":         {load, "MULTI", "SCRIPT FLUSH x", `SCRIPT LOAD "return ("`, "EXEC", exists, evalSHAOf("return (", "0"), "MULTI", "SCRIPT LOAD", "EXEC"},
	}) {
		all := slices.Concat([]string{"SCRIPT FLUSH", "DEL n"}, lines, []string{"DEL n"})
		if got, want := sayAll(t, addr, all...), sayAll(t, plain.Addr, all...); got != server.Reconcile(got, want) {
			t.Errorf("%s:\n got %q\nwant %q", name, got, want)
		}
	}
}

func TestScriptLoadedInATransactionIsLikeAnyOther(t *testing.T) {
	t.Parallel()
	backend, s, addr := runData(t)
	c, script := dial(t, addr), countingScript("")
	c.exchange("MULTI", "+OK", loadOf(script), "+QUEUED", loadOf(prefixedAcquire), "+QUEUED", "EXEC", "*2 $40")
	restartBackend(t, backend, s)
	c.exchange(evalSHAOf(script, "1 n"), ":1", evalSHAOf(prefixedAcquire, "1 a t"), "+OK",
		"MULTI", "+OK", "GET lock:a", "+QUEUED", loadOf(script), "-ERR", "EXEC", "-EXECABORT",
		"MULTI", "+OK", loadOf(script), "+QUEUED", "GET lock:a", "-ERR", "EXEC", "-EXECABORT")
}
