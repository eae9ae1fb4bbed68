package proxy

import (
	"strings"
	"testing"

	"redlock-proxy/proxy/internal/data"
)

const tooLargeHeader = "*3\r\n$3\r\nSET\r\n$4\r\npage\r\n$20000000"

func serveDryRun(t *testing.T) (addr string) {
	t.Helper()
	_, addr = serveData(t, withKeys(t, data.Config{TryLockKeys: []string{"lock:*"}}))
	return addr
}

func TestTheDryRunListsARequestAboveASizeLimit(t *testing.T) {
	for name, earlier := range map[string][]string{"first command": nil, "later command": {"PING", "+PONG"}} {
		t.Run(name, func(t *testing.T) {
			_, s, addr := runData(t, withKeys(t, data.Config{TryLockKeys: []string{"lock:*"}}))
			c := dial(t, addr)
			c.exchange(earlier...)
			c.send(tooLargeHeader)
			c.wantTooLarge()
			// redcon closes a new connection before it tells the proxy why.
			eventually(t, "the session has ended", func() bool { return len(s.list()) == 0 })
			wantInStatus(t, addr, "already refuses as too large or unsupported: 1.", "--proto-max-bulk-len) (1)")
			if failures := sayAll(t, addr, "REDLOCK FAILURES"); !strings.Contains(failures, " limit   protocol ") {
				t.Errorf("got %s, want the reason limit", failures)
			}
		})
	}
}

// wantTooLarge reads the protocol error and the end of the connection.
func (c *testConn) wantTooLarge() {
	c.t.Helper()
	c.want("-ERR Protocol error: invalid bulk length; the limit is 16777216 bytes per argument (--proto-max-bulk-len)")
	c.wantEnd()
}

func TestTheDryRunListsUnsupportedCommandsButNoClientMistakes(t *testing.T) {
	addr := serveDryRun(t)
	sayAll(t, addr, "GET", "NOSUCHCOMMAND", "ECHO")
	dial(t, addr).exchange("PING", "+PONG", "*1\r\n$-5", "-ERR Protocol error")
	if status := statusAfter(t, addr, "GET page"); strings.Contains(status, "already refuses") {
		t.Errorf("got %s, want no refusal", status)
	}
	sayAll(t, addr, "SYNC", "SYNC", "REDLOCK LOCK order:17 secret 60000", "REDLOCK LOCK order:18 secret 60000")
	wantInStatus(t, addr, "already refuses as too large or unsupported: 4.", "connect backups and replicas to the data backend itself (2)", "does not match --lock-keys (2)")
}

func TestRefusalsAreListedOnlyInADryRun(t *testing.T) {
	_, addr := serveData(t)
	if status := sayAll(t, addr, "SYNC", "REDLOCK STATUS"); strings.Contains(status, "already refuses") {
		t.Errorf("got %s, want no list of refusals", status)
	}
}

func TestTheDryRunSaysWhatItHasNotSeen(t *testing.T) {
	addr := serveDryRun(t)
	statusAfter(t, addr, "PING", "INFO server", "CLIENT LIST", "DBSIZE", "SCAN 0")
	wantInStatus(t, addr, "would be refused: unknown.", "incomplete, because this proxy has seen no command on keys")
	statusAfter(t, addr, "GET page")
	wantInStatus(t, addr, "would be refused: 0.", "incomplete, because no command has used a key that matches")
	if status := statusAfter(t, addr, "SET lock:a t NX EX 600"); strings.Contains(status, "incomplete") {
		t.Errorf("got %s, want a complete dry run", status)
	}
}
