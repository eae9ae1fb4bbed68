package e2e

import "testing"

// Redis rejects every queued command while it loads. rueidis caches with this transaction, and
// repeats it only if the reply to GET is LOADING.
func TestEveryQueuedDataCommandLearnsOfAnOutage(t *testing.T) {
	t.Parallel()
	backend := startBackend(t)
	p := startProxy(t, startMasters(t, 3), "--data", backend.Addr(), "--lock-keys", "lock:*")
	c := dial(t, p.Addr)
	expectReplies(t, c, "SET page 1; MULTI | PTTL | GET page | EXEC", "OK OK -ERR QUEUED -EXECABORT")
	backend.Kill()
	awaitBackendLost(t, p, backend)
	expectReplies(t, c, "MULTI | PTTL page | GET page | EXEC", "OK -LOADING -LOADING -EXECABORT")
	expectReplies(t, c, "MULTI | SET lock:a t NX EX 600 | EXEC", "OK QUEUED <OK>")
}
