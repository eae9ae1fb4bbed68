package vm

import (
	"testing"

	"redlock-proxy/integration/internal/harness"
)

func dial(t *testing.T, addr string) *harness.Conn {
	t.Helper()
	c, err := harness.Dial(addr)
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// send does not wait for the reply.
func send(t *testing.T, c *harness.Conn, command ...string) {
	t.Helper()
	c.Queue(command...)
	must(t, c.Flush())
}

func do(t *testing.T, c *harness.Conn, command ...string) string {
	t.Helper()
	reply, err := c.Do(command...)
	must(t, err)
	return reply
}

func expect(t *testing.T, c *harness.Conn, want string, command ...string) {
	t.Helper()
	if got := do(t, c, command...); got != want {
		t.Fatalf("%q: got %s, want %s", command, got, want)
	}
}
