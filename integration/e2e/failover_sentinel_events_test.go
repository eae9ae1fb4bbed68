package e2e

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// startLeaderBehindRelay starts the first proxy of a quorum, and waits until it has claimed the name.
func startLeaderBehindRelay(t *testing.T, master string, flags ...string) (sentinelProxy, *harness.Relay) {
	t.Helper()
	relay, err := harness.StartRelay(master)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(relay.Close)
	p := startSentinelProxy(t, []string{relay.Addr()}, flags...)
	if err := p.WaitReady(soon); err != nil {
		t.Fatal(err)
	}
	awaitReplyWith(t, dial(t, p.sentinel), `"config-epoch" "1"`, "SENTINEL", "masters")
	return p, relay
}

func TestSentinelEventsOfAFailover(t *testing.T) {
	t.Parallel()
	leader, standbys := awaitLeader(t, startSentinelProxies(t, 2, startMasters(t, 1).addrs()))
	events := dial(t, standbys[0].sentinel)
	on(t, events, "PSUBSCRIBE", "[-+][so][dw][oi]*") // not +sentinel
	leader.Kill()
	from, to := strings.Replace(leader.Addr, ":", " ", 1), strings.Replace(standbys[0].Addr, ":", " ", 1)
	for _, want := range [][2]string{
		{"+sdown", "master mymaster " + from},
		{"+odown", "master mymaster " + from + " #quorum 1/1"},
		{"+switch-master", "mymaster " + from + " " + to},
		{"-sdown", "master mymaster " + to},
		{"-odown", "master mymaster " + to},
	} {
		if got, err := events.Read(); !strings.HasSuffix(got, fmt.Sprintf("%q %q]", want[0], want[1])) {
			t.Fatalf("got %s, %v; want %q", got, err, want)
		}
	}
}

// StackExchange.Redis stays with a former master for as long as that reports the role.
func TestDemotedProxyReportsTheRoleOfAReplica(t *testing.T) {
	t.Parallel()
	master, flags := startRedis(t).Addr(), []string{"--data", startRedis(t).Addr(), "--lock-keys", "lock:*"}
	old, relay := startLeaderBehindRelay(t, master, flags...)
	next := startSentinelProxy(t, []string{master}, flags...)
	awaitReplyWith(t, dial(t, old.sentinel), "+OK 2", "SENTINEL", "ckquorum", "mymaster")
	host, port, _ := net.SplitHostPort(next.Addr)
	await := func(p sentinelProxy, want string, args ...string) { // on new connections: a demoted proxy closes old ones
		t.Helper()
		eventually(t, soon, func() error {
			if got, err := harness.Do(p.Addr, args...); !strings.Contains(got, want) {
				return errors.Join(fmt.Errorf("%q: got %s, want %s", args, got, want), err)
			}
			return nil
		})
	}

	relay.Lose(true)
	await(old, fmt.Sprintf(`["slave" %q :%s "connected" :0]`, host, port), "ROLE")
	await(old, `role:slave\r\nmaster_host:`+host+`\r\nmaster_port:`+port, "INFO", "replication")
	await(old, `"role" "replica"`, "HELLO")
	await(next, `["master"`, "ROLE")

	relay.Lose(false)
	relay.Cut()
	await(old, `["master"`, "ROLE")
	await(old, "role:master", "INFO", "replication")
}
