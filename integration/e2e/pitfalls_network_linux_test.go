package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// TestPacketsThatVanish to and from one master, by a firewall: that is noticed, nobody
// waits for it meanwhile, nothing piles up, and when they pass again it votes again by
// itself (pitfall 37).
func TestPacketsThatVanish(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	m := startMasters(t, 3)
	p := startProxy(t, m)
	load := startLoad(t, p.Addr, 8, nothingElse)
	time.Sleep(100 * time.Millisecond)
	before := footprintOf(t, p)
	for range 2 {
		vanish := fmt.Sprintf("INPUT -p tcp --dport %d -j DROP", m[2].Port)
		firewall(t, "-A "+vanish)
		began := time.Now()
		waitVotes(t, p, m[2].Addr(), 0, soon)
		t.Logf("noticed after %v", time.Since(began))
		time.Sleep(700 * time.Millisecond) // it is dialled again
		before.checkBounded(t, p, 0)
		firewall(t, "-D "+vanish)
		waitVotes(t, p, m[2].Addr(), 1, soon)
	}
	load.finish(t)
	m[0].Kill() // now the healed one is needed
	c := dial(t, p.Addr)
	expect(t, c, "+OK", acquire("k", "t", lockTTL)...)
	expect(t, c, ":1", release("k", "t")...)
}

// TestWhatVanishedPacketsKeptFromAMaster it gets back, though the proxy is dead that
// sent them.
func TestWhatVanishedPacketsKeptFromAMaster(t *testing.T) {
	tier.Set(t, tier.Slow)
	if !inOwnNetwork(t) {
		return
	}
	missAndGetBack(t, fault{
		hit: func(r *harness.Redis) { firewall(t, fmt.Sprintf("-A INPUT -p tcp --dport %d -j DROP", r.Port)) },
		end: func(t *testing.T, _ *harness.Redis) { firewall(t, "-F INPUT") },
	}, true)
}

// inOwnNetwork runs the calling test once more, alone, in a network namespace
// of its own, with a loopback interface and nothing else, and tells whether this
// is that run. So the test can break its network as it likes.
func inOwnNetwork(t *testing.T) bool {
	t.Helper()
	const inside = "TEST_IN_OWN_NETWORK"
	if os.Getenv(inside) != "" {
		if out, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
			t.Fatalf("ip link set lo up: %v\n%s", err, out)
		}
		return true
	}
	tool(t, "ip")
	tool(t, "iptables")
	if os.Getuid() != 0 {
		missing(t, "root's right to make a network namespace")
	}
	cmd := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), inside+"=1", "TEST_PROXY_BINARY="+binary)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	out, err := cmd.CombinedOutput()
	t.Logf("in a network of its own:\n%s", out)
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Errorf("it did not pass there: %v", err)
	}
	return false
}

// firewall changes the rules of this network namespace.
func firewall(t *testing.T, rule string) {
	t.Helper()
	if out, err := exec.Command("iptables", append([]string{"-w"}, strings.Fields(rule)...)...).CombinedOutput(); err != nil {
		t.Fatalf("iptables %s: %v\n%s", rule, err, out)
	}
}
