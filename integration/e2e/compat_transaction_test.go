package e2e

import (
	"bytes"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

func TestUpgradeAndRollbackFinishInterruptedTransactions(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	forUpgradeAndRollback(t, harness.LastRelease, finishInterruptedTransactions)
}

func finishInterruptedTransactions(t *testing.T, writer, reader string) {
	const primary, secondary = "pair:a", "pair:b"
	for committed, want := range map[bool]string{true: `"set"`, false: "$-1"} {
		t.Run(fmt.Sprint("committed=", committed), func(t *testing.T) {
			t.Parallel()
			m := startMasters(t, 3)
			killAtCommit(t, writer, m, committed, primary, secondary)
			c := dial(t, startReady(t, reader, m).Addr)
			expect(t, c, want, "GET", secondary) // only the primary has the outcome
			expect(t, c, want, "GET", primary)
			expect(t, c, "+OK", "MSET", primary, "next", secondary, "next")
			expect(t, c, `["next" "next"]`, "MGET", primary, secondary)
		})
	}
}

// killAtCommit leaves a transaction on two groups whose proxy died just before or just after
// the masters stored its commit record.
func killAtCommit(t *testing.T, program string, m masters, committed bool, primary, secondary string) {
	t.Helper()
	const intent, commitRecord = `\"intent\":`, `\"commits\":`
	network := &breaker{trigger: `"commits":`, delivers: committed}
	p := network.startProxy(t, program, m)
	defer p.Kill()
	c := dial(t, p.Addr)
	c.Queue("MSET", primary, "set", secondary, "set")
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	quorum := len(m)/2 + 1
	eventually(t, soon, func() error {
		sent := network.sent.Load()
		intents, commits := min(m.storing(t, primary, intent), m.storing(t, secondary, intent)), m.storing(t, primary, commitRecord)
		if !sent || intents < quorum || committed && commits < quorum || !committed && commits > 0 {
			return fmt.Errorf("commit sent: %v; %d masters have the intents and %d the commit record", sent, intents, commits)
		}
		return nil
	})
}

// storing returns on how many masters the value of a group contains all parts, in quoted form.
func (m masters) storing(t *testing.T, group string, parts ...string) (n int) {
	for _, r := range m {
		value := do(t, r.Addr(), "HGET", group, "value")
		if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(value, part) }) {
			n++
		}
	}
	return n
}

// breaker is a network in which a server falls silent when it is sent the trigger.
type breaker struct {
	trigger  string
	delivers bool // the server still gets that request
	sent     atomic.Bool
}

// startProxy starts a proxy that reaches the masters through the breaker.
func (b *breaker) startProxy(t *testing.T, program string, m masters) *harness.Proxy {
	t.Helper()
	startReady(t, program, m).Kill() // bootstraps under the masters' own addresses
	var addrs []string
	for _, r := range m {
		addrs = append(addrs, b.listen(t, r.Addr()))
	}
	p := startProgram(t, program, addrs)
	noError(t, p.WaitReady(soon))
	return p
}

// wait waits until a server has been sent the trigger.
func (b *breaker) wait(t *testing.T) {
	t.Helper()
	eventually(t, soon, func() error { return errorUnless(b.sent.Load(), fmt.Sprintf("no request contains %q", b.trigger)) })
}

// listen returns an address that leads to a server.
func (b *breaker) listen(t *testing.T, master string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		var silent atomic.Bool
		for {
			proxy, err := listener.Accept()
			if err != nil {
				return
			}
			go b.serve(proxy, master, &silent)
		}
	}()
	return listener.Addr().String()
}

func (b *breaker) serve(proxy net.Conn, addr string, silent *atomic.Bool) {
	master, err := net.Dial("tcp", addr)
	if err != nil {
		_ = proxy.Close()
		return
	}
	go copyIf(proxy, master, func([]byte) bool { return !silent.Load() })
	var requests []byte
	copyIf(master, proxy, func(data []byte) bool {
		if requests = append(requests, data...); bytes.Contains(requests, []byte(b.trigger)) {
			silent.Store(true)
			b.sent.Store(true)
		}
		return b.delivers || !silent.Load()
	})
}

// copyIf copies the reads that pass a filter, and closes dst at the end.
func copyIf(dst, src net.Conn, passes func([]byte) bool) {
	defer func() { _ = dst.Close() }()
	for buf := make([]byte, 16<<10); ; {
		n, err := src.Read(buf)
		if err == nil && passes(buf[:n]) {
			_, err = dst.Write(buf[:n])
		}
		if err != nil {
			return
		}
	}
}
