package e2e

import (
	"strings"
	"testing"

	"redlock-proxy/integration/internal/tier"
)

// A granting master stops between the two rounds of REDLOCK LOCK. The fencing token then needs the
// master that refused the acquire, so the completion must not wait for the reply.
func TestFencedLockIsCompletedBeforeItsReply(t *testing.T) {
	tier.Set(t, tier.Timing) // a master must stop before the command ends
	t.Parallel()
	m := startMasters(t, 3)
	granting, other := startReady(t, binary, m), startReady(t, binary, m)
	for _, r := range m {
		waitVoting(t, granting, r)
		waitVoting(t, other, r)
	}
	stopping, refusing := dial(t, m[1].Addr()), dial(t, m[2].Addr())
	expect(t, stopping, ":1", "HSET", "redlock-proxy:{redlock}:fence:job", "wrong", "type") // so it issues no fencing token
	expect(t, refusing, "+OK", "SET", "job", "rival", "PX", "60000")

	c := dial(t, granting.Addr)
	c.Queue("REDLOCK", "LOCK", "job", "mine", "3600000")
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	awaitReplyAt(t, ":1", m[0].Addr(), "EXISTS", "redlock-proxy:{redlock}:fence:job") // the second round has begun
	if err := m[1].Stop(); err != nil {
		t.Fatal(err)
	}
	expect(t, refusing, ":1", "DEL", "job")

	if got := do(t, other.Addr, "EXISTS", "job"); got != ":1" {
		t.Errorf("EXISTS: got %s, want :1", got)
	}
	if got, err := c.Read(); err != nil || !strings.HasPrefix(got, ":") {
		t.Errorf("REDLOCK LOCK: got %s, %v; want a fencing token", got, err)
	}
}
