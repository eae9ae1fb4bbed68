package e2e

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"
)

func TestStatusWarnsBeforeConsensusKeysFillTheMasters(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	c := dial(t, startProxy(t, m).Addr)
	const batches, each = 10, 200
	for batch := range batches {
		for i := range each {
			c.Queue(acquire(fmt.Sprint("lock:", batch*each+i), "mine", "3600000")...)
		}
		noError(t, c.Flush())
		for range each {
			if got, err := c.Read(); err != nil || got != "+OK" {
				t.Fatalf("acquire: got %s, error %v, want +OK", got, err)
			}
		}
	}
	used, err := strconv.Atoi(regexp.MustCompile(`used_memory:(\d+)`).FindStringSubmatch(do(t, m[0].Addr(), "INFO", "memory"))[1])
	noError(t, err)
	const room = 800_000 // bytes below the warning's threshold: about half of what the locks need
	waitReply(t, m, "+OK", "CONFIG", "SET", "maxmemory", fmt.Sprint((used+room)*100/80))
	p := startProxy(t, m, "--consensus-keys", "lock:*")
	awaitReplyParts(t, p, "REDLOCK STATUS", "Held locks that match --consensus-keys will grow", "MiB more")

	m[2].Kill()
	expect(t, dial(t, m[0].Addr()), "+OK", "CONFIG", "SET", "maxmemory", "1")
	awaitReplyParts(t, p, "REDLOCK STATUS", "Released locks of --consensus-keys")
}
