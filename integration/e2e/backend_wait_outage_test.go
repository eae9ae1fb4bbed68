package e2e

import (
	"errors"
	"io"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

var syncedAOF = []string{"--appendonly", "yes", "--appendfsync", "always"}

func TestWaitConfirmsOnlyReplicatedWrites(t *testing.T) {
	useServerFrom(t, "TEST_REDIS8_SERVER")
	primary, replica := startReplicated(t, syncedAOF...)
	p := startProxy(t, startMasters(t, 3), dataBackendFlags(primary)...)
	confirmed, synced, rewritten := dial(t, p.Addr), dial(t, p.Addr), dial(t, p.Addr)
	expectReplies(t, confirmed, "SET a 1 | WAIT 1 0", "OK :1")
	expectReplies(t, synced, "SET a 1; WAITAOF 1 1 0", "OK <:1 :1>")
	expectReplies(t, rewritten, "SET a 1 | WAIT 1 0", "OK :1")

	replica.Freeze()
	expectReplies(t, rewritten, "WAIT 1 0 | SET a 2 | WAIT 1 1; WAIT 1 1", ":1 OK :0 :0")
	for _, write := range []string{
		"SET a 3; RESET",
		"GET a | SET a 4 | GET a",
		"SET a 5; SELECT 1; GET a; DEL lock:a",
		"MULTI; SET a 6; EXEC",
		"EVAL redis.call('set',KEYS[1],7) 1 a",
		"EVAL redis.call(ARGV[1],KEYS[1]) 1 a incr",
		"EVAL redis.call('in'..'cr',KEYS[1]) 1 a",
		"EVAL _G.redis.call('incr',KEYS[1]) 1 a",
		"EVAL redis[ARGV[1]]('incr',KEYS[1]) 1 a call",
		"EVAL loadstring(ARGV[1])() 1 a redis.call('incr','a')",
		"EVAL ({redis.call})[1]('incr',KEYS[1]) 1 a",
		"EVAL KEYS[1]:gsub('.',function(k)redis.call('incr',k)end) 1 a",
		"EVAL redis.call('xgroup','create',KEYS[1],'g','$','mkstream') 1 stream",
		"DEL a lock:a",
		"PUBLISH news m",
	} {
		expectReplies(t, dial(t, p.Addr), write+" | WAIT 1 1 | WAITAOF 0 1 1", `[^-]+ :0 <:\d :0>`)
	}
	expectReplies(t, dial(t, p.Addr), "EVAL redis.call('get',KEYS[1]) 1 a | WAIT 1 1", "nil :1")
	expectReplies(t, dial(t, p.Addr), "SET a 8; MULTI; WAIT 1 0; WAITAOF 0 1 0; EXEC", "OK OK QUEUED QUEUED <:0 <:0 :0>>")
	expectReplies(t, dial(t, p.Addr), "WAIT; WAIT x 0; WAIT 1 -1; WAITAOF 2 0 0", "-ERR -ERR -ERR -ERR")

	primary.Kill()
	awaitBackendLost(t, p, primary)
	expectReplies(t, dial(t, p.Addr), "DEL lock:a | WAIT 1 0 | WAITAOF 1 1 0", ":0 :1 <:1 :1>")
	expectReplies(t, confirmed, "DEL lock:a | WAIT 1 0; WAIT 2 0; WAITAOF 0 1 0", ":0 :1 -LOADING -LOADING")
	expectReplies(t, synced, "WAITAOF 1 1 0; WAITAOF 1 2 0", "<:1 :1> -LOADING")
	expectReplies(t, rewritten, "WAIT 1 1000; WAIT 1 0", ":0 -LOADING")
}

func TestWaitCoversLocksOnTheBackend(t *testing.T) {
	t.Parallel()
	primary, replica := startReplicated(t)
	m := startMasters(t, 3)
	p := startWithPatterns(t, m, primary, "lock:*")
	awaitReplyWith(t, dial(t, p.Addr), "Locks are on", "REDLOCK", "MOVE", "DATA")
	replica.Freeze()
	expectReplies(t, dial(t, p.Addr), "SET lock:old t NX PX 60000 | WAIT 1 1", "OK :0")
	leaveUnfinished(t, m, primary, "MASTERS") // a command now runs on the masters, wherever its lock was
	expectReplies(t, dial(t, p.Addr), "SET lock:new t NX PX 60000 | WAIT 1 1; DEL lock:old | WAIT 1 1", "OK :1 :1 :1")
}

func TestWaitDoesNotConfirmAWriteToAReplacedBackend(t *testing.T) {
	t.Parallel()
	old := startBackend(t)
	successor, _ := startReplicated(t)
	relay, err := harness.StartRelay(old.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(relay.Close)
	p := startProxyOn(t, nil, "--data", relay.Addr(), "--lock-keys", "lock:*")
	writer, pooled, locker := dial(t, p.Addr), dial(t, p.Addr), dial(t, p.Addr)
	expectReplies(t, writer, "SET a 1", "OK")
	expectReplies(t, pooled, "WAIT 0 0; SET a 1", ":0 OK")
	expectReplies(t, locker, "DEL lock:a | WAIT 1 0", ":0 :0")

	relay.Retarget(successor.Addr())
	expectReplies(t, writer, "WAIT 1 1000", ":0") // before the proxy has noticed
	old.Kill()
	if got, err := pooled.Read(); !errors.Is(err, io.EOF) {
		t.Errorf("got %s, %v; want a disconnect", got, err)
	}
	expectReplies(t, locker, "WAIT 1 0; SET a 2; WAIT 1 0", ":1 OK :1")
}
