package e2e

import (
	"errors"
	"io"
	"net/http"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// noticeSkew is how much earlier one proxy may notice a change that affects all of them.
const noticeSkew = 2 * time.Second

func TestHAProxyFollowsTheQuorum(t *testing.T) {
	tier.Set(t, tier.Timing) // proxies must notice a common outage within 3 s of each other
	for name, check := range map[string]func(*testing.T, *balancedSite){
		"one proxy is cut off":     checkClientsLeaveCutOffProxy,
		"one proxy recovers":       checkClientsJoinRecoveredProxy,
		"all proxies are affected": checkCommonOutageClosesNothing,
	} {
		t.Run(name, func(t *testing.T) {
			check(t, startBalancedSite(t, "--data", startRedis(t).Addr(), "--lock-keys", "held"))
		})
	}
}

func checkClientsLeaveCutOffProxy(t *testing.T, s *balancedSite) {
	holder := dial(t, s.addr)
	expect(t, holder, "+OK", acquire("held", "mine", "15000")...)
	s.cutOff(t, 0)
	awaitDisconnect(t, holder)
	s.expectActive(t, s.proxies[1])
	expect(t, dial(t, s.addr), ":1", release("held", "mine")...)
}

func checkClientsJoinRecoveredProxy(t *testing.T, s *balancedSite) {
	before := dial(t, s.addr)
	expect(t, before, "+PONG", "PING")
	s.cutOff(t, 0, 1, 2)
	during := s.dialWithoutQuorum(t)
	s.reconnect(t, 1)
	awaitDisconnect(t, before)
	awaitDisconnect(t, during)
	s.expectActive(t, s.proxies[1])
	expect(t, dial(t, s.addr), "+OK", acquire("held", "mine", lockTTL)...)
}

// The active proxy is the first to lose its quorum, and the last to regain it.
func checkCommonOutageClosesNothing(t *testing.T, s *balancedSite) {
	before := dial(t, s.addr)
	expect(t, before, "+PONG", "PING")
	s.loseTraffic(true, 0)
	time.Sleep(noticeSkew)
	s.cutOff(t, 0, 1, 2)
	during := s.dialWithoutQuorum(t)
	expect(t, before, "*-1", "BLPOP", "jobs", "5") // outlasts the checks that would close the connection

	s.reconnect(t, 1, 2)
	time.Sleep(noticeSkew / 2) // reconnecting takes the rest
	s.reconnect(t, 0)
	expect(t, before, "*-1", "BLPOP", "jobs", "5")
	expect(t, during, "+OK", acquire("held", "mine", lockTTL)...)
}

func (s *balancedSite) loseTraffic(on bool, proxies ...int) {
	for _, i := range proxies {
		for _, link := range s.links[i] {
			link.Lose(on)
		}
	}
}

// cutOff returns when the proxies have lost their quorum.
func (s *balancedSite) cutOff(t *testing.T, proxies ...int) {
	t.Helper()
	s.loseTraffic(true, proxies...)
	for _, i := range proxies {
		awaitHTTPStatus(t, s.proxies[i], "/readyz", http.StatusServiceUnavailable)
	}
}

// reconnect returns when the proxies have a quorum again.
func (s *balancedSite) reconnect(t *testing.T, proxies ...int) {
	t.Helper()
	s.loseTraffic(false, proxies...)
	for _, i := range proxies {
		for _, link := range s.links[i] {
			link.Cut() // unlike TCP, a relay never resends what it has lost
		}
	}
	for _, i := range proxies {
		awaitHTTPStatus(t, s.proxies[i], "/readyz", http.StatusOK)
	}
}

// dialWithoutQuorum returns a connection through the backend data_only.
func (s *balancedSite) dialWithoutQuorum(t *testing.T) *harness.Conn {
	t.Helper()
	s.awaitLog(t, "'locks' has no server available")
	c := dial(t, s.addr)
	expect(t, c, "+OK", "SET", "cached", "value")
	return c
}

func awaitDisconnect(t *testing.T, c *harness.Conn) {
	t.Helper()
	if got, err := c.Read(); !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) {
		t.Fatalf("got %q, %v; want HAProxy to close the connection", got, err)
	}
}
