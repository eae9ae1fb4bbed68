package e2e

import (
	"redlock-proxy/integration/internal/harness"
	"testing"
	"time"
)

// A client that waits for its acquire no longer closes the connection and
// releases over another one, for instance rueidis when a context ends. The
// release comes behind the acquire at every master, so nothing is left of it.
func TestAcquireOfAClientThatHungUpIsGoneWithItsRelease(t *testing.T) {
	m := startMasters(t, 3)
	p := startProxy(t, m)
	for range 5 {
		hangUp(t, m, func() *harness.Conn { return dial(t, p.Addr) }, func(c *harness.Conn) { c.Close() })
	}
}

// hangUp closes a connection while its acquire is on its way, and releases the lock
// over another one.
func hangUp(t *testing.T, m masters, connect func() *harness.Conn, closing func(*harness.Conn)) {
	t.Helper()
	m[0].Freeze()
	m[1].Freeze()
	a := connect()
	a.Queue(acquire("k", "t", lockTTL)...)
	if err := a.Flush(); err != nil {
		t.Fatal(err)
	}
	waitHeld(t, m[2:], "k", "t") // it is on its way to the others, too
	closing(a)
	b := connect()
	b.Queue(release("k", "t")...)
	if err := b.Flush(); err != nil {
		t.Fatal(err)
	}
	m[2:].waitEmpty(t, soon)
	m[0].Thaw()
	m[1].Thaw()
	if _, err := b.Read(); err != nil {
		t.Fatal(err)
	}
	time.Sleep(50 * time.Millisecond) // a retry of the acquire would be over
	expect(t, b, "$-1", "GET", "k")
}
