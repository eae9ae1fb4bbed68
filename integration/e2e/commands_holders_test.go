package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
)

// TestHolderInRegisterIsKnownToOtherProxies also checks that the status page leaves counters out.
func TestHolderInRegisterIsKnownToOtherProxies(t *testing.T) {
	const acquire = `if redis.call('exists', KEYS[1]) == 1 then return 0 end
		redis.call('hset', KEYS[1], ARGV[1], 1) return redis.call('pexpire', KEYS[1], 600000)`
	m := startMasters(t, 3)
	granting, other := startProxy(t, m), startProxy(t, m)
	c := dial(t, granting.Addr)
	expect(t, c, ":1", "EVAL", acquire, "1", "hash-lock", "owner")
	expect(t, c, "+OK", "SET", "overwritten-lock", "old", "NX", "PX", "600000")
	expect(t, c, "+OK", "SET", "overwritten-lock", "new", "PX", "600000")
	expect(t, c, ":1", "INCR", "page-views")
	expect(t, c, ":1", "HINCRBY", "views-by-user", "user", "1")

	holder := c.LocalAddr().String() + ", through "
	eventually(t, time.Minute, func() error { // a proxy waits only briefly for the others
		_, page, err := other.Get("/")
		if err != nil || strings.Count(page, holder) != 2 {
			return fmt.Errorf("want two locks of %s on the page: %v\n%s", holder, err, page)
		}
		page = regexp.MustCompile("The cause is the key.*").ReplaceAllString(page, "") // of the recovery wait
		if strings.Contains(page, "page-views") || strings.Contains(page, "views-by-user") {
			t.Errorf("the page lists a counter:\n%s", page)
		}
		return nil
	})
}
