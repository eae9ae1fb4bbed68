package e2e

import "testing"

// A working master stays a member until its replacement votes, so another master may fail meanwhile.
// That must not depend on an optional command.
func TestLossDuringReplaceOnRestrictedMasters(t *testing.T) {
	t.Parallel()
	m := changeSite(t, 3)
	for _, r := range m {
		expect(t, dial(t, r.Addr()), "+OK", "ACL", "SETUSER", "default", "-client|list", "-client|setname", "-pubsub")
	}
	p := startBeforeChange(t, binary, m.addrs())
	beginChange(t, p, "REPLACE", m[0].Addr(), m[3].Addr())
	waitRecords(t, m[1:3], `"epoch":1`)
	m[1].Kill()
	wantLockKept(t, p)
	eventually(t, soon, func() error {
		reply := do(t, p.Addr, acquire("new", "mine", "100")...)
		return errorUnless(reply == "+OK", reply)
	})
}
