package e2e

import (
	"errors"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// The former master stays in --masters until the proxies restart.
func TestMessagesNeedAMajorityOfTheMembers(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 4)
	startProxy(t, m[:3]).Kill()
	a, b := startProxy(t, m), startProxy(t, m)
	for _, r := range m[:3] {
		waitVoting(t, a, r)
	}
	subscribers := addSubscribers(t, "subscribe", "jobs", a, b)
	change(t, a.Addr, "REPLACE", m[2].Addr(), m[3].Addr())
	for _, p := range []*harness.Proxy{a, b} {
		eventually(t, soon, func() error {
			if status := do(t, p.Addr, "REDLOCK", "STATUS"); !matches(m[2].Addr()+" +no member", status) {
				return errors.New(status)
			}
			return nil
		})
		waitVoting(t, p, m[3])
	}
	m[2].Kill()
	m[0].Kill()

	subscribers = append(subscribers, addSubscribers(t, "subscribe", "jobs", b)...)
	expectSubscribers(t, "jobs", 3, a, b)
	expect(t, dial(t, a.Addr), ":3", "PUBLISH", "jobs", "hello")
	expectMessage(t, "jobs", "hello", subscribers)
	sha := strings.Trim(do(t, a.Addr, "SCRIPT", "LOAD", "return 7"), `"`)
	awaitReplyWith(t, dial(t, b.Addr), ":7", "EVALSHA", sha, "0")
}
