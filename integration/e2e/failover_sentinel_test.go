package e2e

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// sentinelProxy is a proxy with a Sentinel port.
type sentinelProxy struct {
	*harness.Proxy
	sentinel string
}

func startSentinelProxy(t *testing.T, masters []string, flags ...string) sentinelProxy {
	t.Helper()
	addr := freeAddr(t)
	return sentinelProxy{startUnreadyProxy(t, masters, append([]string{"--sentinel-listen", addr}, flags...)...), addr}
}

func startSentinelProxies(t *testing.T, n int, masters []string, flags ...string) (all []sentinelProxy) {
	t.Helper()
	for range n {
		all = append(all, startSentinelProxy(t, masters, flags...))
	}
	return all
}

// addrReply is the reply to SENTINEL get-master-addr-by-name.
func addrReply(addr string) string {
	host, port, _ := net.SplitHostPort(addr)
	return fmt.Sprintf("[%q %q]", host, port)
}

// awaitLeader waits until all the proxies name the same one of them.
func awaitLeader(t *testing.T, all []sentinelProxy) (leader sentinelProxy, standbys []sentinelProxy) {
	t.Helper()
	var i int
	eventually(t, soon, func() error {
		var named []string
		for _, p := range all {
			named = append(named, do(t, p.sentinel, "SENTINEL", "get-master-addr-by-name", "mymaster"))
		}
		i = slices.IndexFunc(all, func(p sentinelProxy) bool { return addrReply(p.Addr) == named[0] })
		if named = slices.Compact(named); i < 0 || len(named) > 1 {
			return fmt.Errorf("the proxies name %v", named)
		}
		return nil
	})
	return all[i], slices.Concat(all[:i], all[i+1:])
}

func subscribeToSwitches(t *testing.T, p sentinelProxy) *harness.Conn {
	t.Helper()
	c := dial(t, p.sentinel)
	expect(t, c, `["subscribe" "+switch-master" :1]`, "SUBSCRIBE", "+switch-master")
	return c
}

func expectSwitch(t *testing.T, events *harness.Conn, from, to sentinelProxy) {
	t.Helper()
	want := strings.ReplaceAll(`["message" "+switch-master" "mymaster `+from.Addr+" "+to.Addr+`"]`, ":", " ")
	if got, err := events.Read(); got != want {
		t.Fatalf("got %s, %v; want %s", got, err, want)
	}
}

func TestSentinelReplacesHungProxy(t *testing.T) {
	t.Parallel()
	all := startSentinelProxies(t, 3, startMasters(t, 3).addrs())
	hung, standbys := awaitLeader(t, all)
	events := subscribeToSwitches(t, standbys[0])
	hung.Signal(syscall.SIGSTOP)
	next, _ := awaitLeader(t, standbys)
	expectSwitch(t, events, hung, next)
	awaitReplyWith(t, dial(t, next.sentinel), `"num-other-sentinels" "2"`, "SENTINEL", "masters")
	hung.Thaw()
	if now, _ := awaitLeader(t, all); now != next {
		t.Errorf("the leader changed from %s to %s when the hung proxy resumed", next.Addr, now.Addr)
	}
}

func TestSentinelWithoutQuorum(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	m[1].Kill()
	m[2].Kill()
	leader, standbys := awaitLeader(t, startSentinelProxies(t, 3, m.addrs(), "--data", startRedis(t).Addr(), "--lock-keys", "lock:*"))
	if keys := do(t, m[0].Addr(), "KEYS", "*"); keys != "[]" {
		t.Errorf("keys written before bootstrap: %s", keys)
	}
	m[0].Kill()
	leader.Kill()
	leader, _ = awaitLeader(t, standbys)
	expect(t, dial(t, leader.Addr), "+OK", "SET", "cached", "value")
}

// The proxies can reach each other only through their Sentinel ports, which require
// client certificates and a password.
func TestSentinelProxyCutOffFromMasters(t *testing.T) {
	t.Parallel()
	master := startRedis(t)
	relay, err := harness.StartRelay(master.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(relay.Close)
	ca := newPKI(t)
	cutOff, oldAddr, oldSentinel := startSecureSentinel(t, ca, relay.Addr())
	awaitReplyWith(t, oldSentinel, `"config-epoch" "1"`, "SENTINEL", "masters")
	_, newAddr, newSentinel := startSecureSentinel(t, ca, master.Addr())
	expect(t, newSentinel, addrReply(oldAddr), "SENTINEL", "get-master-addr-by-name", "mymaster")
	awaitReplyWith(t, oldSentinel, "+OK 2", "SENTINEL", "ckquorum", "mymaster")
	client := dial(t, cutOff.Addr)

	relay.Lose(true)
	for _, c := range []*harness.Conn{newSentinel, oldSentinel} {
		awaitReplyWith(t, c, addrReply(newAddr), "SENTINEL", "get-master-addr-by-name", "mymaster")
	}
	eventually(t, soon, func() error {
		if reply, err := client.Do("GET", "lock"); !errors.Is(err, io.EOF) {
			return fmt.Errorf("got %s, %v; want the old leader to disconnect its client", reply, err)
		}
		return nil
	})
}

// startSecureSentinel starts a proxy with TLS and logs in to its Sentinel port.
func startSecureSentinel(t *testing.T, ca *pki, master string) (p sentinelProxy, tlsAddr string, sentinel *harness.Conn) {
	tlsAddr = freeAddr(t)
	p = startSentinelProxy(t, []string{master}, ca.flags(tlsAddr, "--sentinel-tls", "--sentinel-password=secret")...)
	if err := p.WaitReady(soon); err != nil {
		t.Fatal(err)
	}
	sentinel = dialTLS(t, p.sentinel, ca.config(t, ca.client))
	expect(t, sentinel, "+OK", "AUTH", "secret")
	return p, tlsAddr, sentinel
}
