package e2e

import (
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

func TestStoppedMasterBehindARelayIsDown(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	link, err := harness.StartRelay(m[2].Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(link.Close)
	p := startProxyOn(t, []string{m[0].Addr(), m[1].Addr(), link.Addr()})
	awaitReplyParts(t, p, "REDLOCK STATUS", "3 of 3 masters vote")
	m[2].Kill()
	awaitReplyParts(t, p, "REDLOCK STATUS", link.Addr()+" is down (connection accepted, then closed)", "start the server")
}

func TestStatusDoesNotAdviseAddingARemovedMaster(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 5)
	first, removed := startProxy(t, m), m[4]
	awaitReplyParts(t, first, "REDLOCK STATUS", "5 of 5 masters vote")
	change(t, first.Addr, "REMOVE", removed.Addr())
	for _, event := range []func(){func() {}, func() { do(t, removed.Addr(), "FLUSHALL") }, func() { removed.Kill() }} {
		event()
		for _, p := range []*harness.Proxy{first, startProxyOn(t, m.addrs())} {
			awaitReplyParts(t, p, "REDLOCK STATUS", "only 4 of the 5 servers", "Remove "+removed.Addr()+" from --masters")
			if text := do(t, p.Addr, "REDLOCK", "STATUS") + do(t, p.Addr, "INFO", "redlock") + p.Log(); strings.Contains(text, "MASTERS ADD") {
				t.Fatalf("want no advice to add a master: %s", text)
			}
		}
	}
}
