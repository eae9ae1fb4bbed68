//go:build linux

package caller

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/torture/stage"
)

// This scene reproduces an expected failure. If the masters vote again, delete the entry in
// package expected, its recognizer and its description in redlock/masters/README.md.
func TestForgottenRestartStillStopsLocking(t *testing.T) {
	servers := restartWithoutResync(t)
	if err := servers.Proxies[0].Restart(func() { flushAnotherMaster(t, servers) }); err != nil {
		t.Fatal(err)
	}
	await(t, func() error {
		if !servers.ForgottenRestart() {
			return fmt.Errorf("got no delayed restart of the intact master:\n%s", servers.Proxies[0].Log())
		}
		return nil
	})
	wantReply(t, servers.Proxies[0].Addr, "-UNAVAILABLE NOQUORUM", "SET", "free", "b", "NX", "PX", "60000")
}

func TestSurvivingProxyReadmitsARestartedMasterBesideAFlushedOne(t *testing.T) {
	servers := restartWithoutResync(t)
	flushAnotherMaster(t, servers)
	await(t, func() error { return errors.Join(servers.Masters[0].Votes(), servers.Masters[1].Votes()) })
	wantReply(t, servers.Proxies[0].Addr, "$-1", "SET", "held", "b", "NX", "PX", "60000")
	if servers.ForgottenRestart() {
		t.Error("got a forgotten restart, want none")
	}
}

// restartWithoutResync restarts the first of three durable masters, which has missed a long lock.
// It is out of memory, so its resync cannot finish.
func restartWithoutResync(t *testing.T) *stage.Stage {
	servers := startStage(t, stage.Config{Proxies: 1, Durable: func(int) bool { return true }})
	proxy, server := servers.Proxies[0], servers.Masters[0].Server()
	network := proxy.Networks[0]

	network.Lose(true)
	wantReply(t, proxy.Addr, "+OK", "SET", "held", "a", "NX", "PX", "600000")
	if err := server.Restart(); err != nil {
		t.Fatal(err)
	}
	wantReply(t, server.Addr(), "+OK", "CONFIG", "SET", "maxmemory", "1")
	network.Lose(false)
	network.Cut()
	await(t, func() error {
		if !strings.Contains(proxy.Log(), "(it restarted;") {
			return fmt.Errorf("the proxy has not logged the restart:\n%s", proxy.Log())
		}
		return nil
	})
	return servers
}

// flushAnotherMaster empties the second master, and then lets the first accept writes again.
func flushAnotherMaster(t *testing.T, servers *stage.Stage) {
	wantReply(t, servers.Masters[1].Server().Addr(), "+OK", "FLUSHALL")
	wantReply(t, servers.Masters[0].Server().Addr(), "+OK", "CONFIG", "SET", "maxmemory", "0")
}

func await(t *testing.T, check func() error) {
	t.Helper()
	if err := harness.Eventually(stage.VotesWithin, check); err != nil {
		t.Fatal(err)
	}
}

func wantReply(t *testing.T, addr, prefix string, args ...string) {
	t.Helper()
	if got, err := harness.Do(addr, args...); err != nil || !strings.HasPrefix(got, prefix) {
		t.Fatalf("%q: got %s, %v, want %s", args, got, err, prefix)
	}
}
