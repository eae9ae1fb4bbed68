package e2e

import (
	"errors"
	"io"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

func startRestrictedProxy(t *testing.T, backend *harness.Redis, keys, commands string) *harness.Proxy {
	expect(t, dial(t, backend.Addr()), "+OK", "ACL", "SETUSER", "app", "on", ">secret", "&*", "+@all", keys, commands)
	return startProxyOn(t, nil, "--data", "redis://app:secret@"+backend.Addr(), "--lock-keys", "lock:*")
}

func TestWaitNeedsItsKeyIfWaitAOFIsDisabled(t *testing.T) {
	useServerFrom(t, "TEST_REDIS8_SERVER")
	primary, replica := startReplicated(t, "--rename-command", "WAITAOF", "")
	p := startRestrictedProxy(t, primary, "~app:*", "+@all")
	do(t, p.Addr, "GET", "app:a") // connections are shared once the commands are known
	replica.Freeze()
	expectReplies(t, dial(t, p.Addr), "SET app:a 1; WAIT 1 1", `OK -\w+`)
}

// Without INFO, a new connection cannot tell the backend from its successor.
func TestWaitDistrustsALostBackendThatForbidsInfo(t *testing.T) {
	t.Parallel()
	backend := startBackend(t)
	c := dial(t, startRestrictedProxy(t, backend, "~*", "-info").Addr)
	expectReplies(t, c, "SET a 1; WAIT 0 0; SET a 2", "OK :0 OK")
	backend.Kill()
	if got, err := c.Read(); !errors.Is(err, io.EOF) {
		t.Errorf("got %s, %v; want a disconnect", got, err)
	}
}
