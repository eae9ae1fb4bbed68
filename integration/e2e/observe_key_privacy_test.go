package e2e

import (
	"regexp"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// hidesKeys checks that only operator commands show a key named "private", or that it is a stream.
func hidesKeys(t *testing.T, p *harness.Proxy) {
	t.Helper()
	texts := map[string]string{"INFO": do(t, p.Addr, "INFO", "redlock"), "the log": p.Log()}
	for _, path := range []string{"/", "/live", "/healthz", "/readyz", "/readyz?any", "/metrics"} {
		_, body, err := p.Get(path)
		if err != nil {
			t.Fatal(err)
		}
		texts[path] = body
	}
	for surface, text := range texts {
		if line := regexp.MustCompile(`.*(private|a stream).*`).FindString(text); line != "" {
			t.Errorf("%s shows the key: %s", surface, line)
		}
	}
}

func TestRoutesHideTheKeysOfAMigration(t *testing.T) {
	t.Parallel()
	backend := startRedis(t)
	do(t, backend.Addr(), "XADD", "lock:private", "*", "f", "1")
	p := startProxy(t, startUsedMasters(t), "--status-page=false", "--data", backend.Addr(), "--lock-keys", "lock:*")
	awaitReplyParts(t, p, "REDLOCK STATUS", "has keys that match --lock-keys", "lock:private")
	expectPart(t, do(t, p.Addr, acquire("lock:private", "token", lockTTL)...), heldOnBackend)
	hidesKeys(t, p)
}
