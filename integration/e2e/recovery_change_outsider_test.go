package e2e

import "testing"

// An operator who replaces several masters stops each old one just before the next command.
func TestChangeIgnoresAFailingServerThatIsNoMember(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 5)
	startReady(t, binary, m[:3]).Kill()
	p := startProxy(t, m)
	change(t, p.Addr, "REPLACE", m[0].Addr(), m[3].Addr())
	waitVoting(t, p, m[3])
	m[0].Freeze()
	change(t, p.Addr, "REPLACE", m[1].Addr(), m[4].Addr())
	waitVoting(t, p, m[4])
}
