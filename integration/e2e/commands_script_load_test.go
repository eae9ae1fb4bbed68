package e2e

import (
	"crypto/sha1"
	"errors"
	"fmt"
	"strings"
	"testing"
)

// Behind a load balancer, SCRIPT LOAD and EVALSHA reach different proxies.
func TestScriptLoadReachesEveryProxy(t *testing.T) {
	for name, flags := range map[string][]string{
		"locks only":   nil,
		"data backend": {"--data", startRedis(t).Addr(), "--lock-keys", "lock:*", "--try-lock-keys", "job:*"},
	} {
		t.Run(name, func(t *testing.T) {
			m := startMasters(t, 1)
			a, b := dial(t, startProxy(t, m, flags...).Addr), dial(t, startProxy(t, m, flags...).Addr)
			eventually(t, soon, func() error {
				if reply := do(t, m[0].Addr(), "PUBSUB", "SHARDNUMSUB", "redlock-proxy:scripts"); !strings.Contains(reply, ":2") {
					return errors.New(reply)
				}
				return nil
			})
			for _, prefix := range []string{"lock:", "data:"} { // routing needs the text of these scripts
				script := "return redis.call('incr', '" + prefix + "' .. KEYS[1])"
				sha := fmt.Sprintf("%x", sha1.Sum([]byte(script)))
				expect(t, a, `"`+sha+`"`, "SCRIPT", "LOAD", script)
				expect(t, b, ":1", "EVALSHA", sha, "1", "n")
				expect(t, a, `"1"`, "GET", prefix+"n")
			}
		})
	}
}
