package e2e

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"redlock-proxy/integration/internal/harness"
)

// Each request counts itself and takes its own lock, all over one connection.
func TestMultiplexedRequestsOnSlowMasters(t *testing.T) {
	t.Parallel()
	for _, slow := range []slowdown{fsyncTakes(60 * time.Millisecond), mastersStall(2, shortStall)} {
		t.Run(slow.name, func(t *testing.T) {
			s := startSlowSite(t)
			c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{s.proxy.Addr}, DisableRetry: true, PipelineMultiplex: -1})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			counts := make([]int64, 300)
			var requests sync.WaitGroup
			slow.around(t, s, func() {
				for i := range counts {
					requests.Go(func() { counts[i] = countAndLock(t, c, fmt.Sprint("order:", i)) })
				}
			})
			requests.Wait()
			wantEachCountOnce(t, counts)
		})
	}
}

func countAndLock(t *testing.T, c rueidis.Client, lock string) int64 {
	replies := c.DoMulti(t.Context(),
		c.B().Incr().Key("requests").Build(),
		c.B().Expire().Key("requests").Seconds(60).Build(),
		c.B().Set().Key(lock).Value("mine").Nx().ExSeconds(60).Build())
	for i, r := range replies {
		if err := r.Error(); err != nil {
			t.Errorf("%s, command %d: %v", lock, i, err)
		}
	}
	n, _ := replies[0].AsInt64()
	return n
}

func wantEachCountOnce(t *testing.T, counts []int64) {
	t.Helper()
	slices.Sort(counts)
	for i, n := range counts {
		if n != int64(i+1) {
			t.Fatalf("count %d is %d", i+1, n)
		}
	}
}

// Two proxies overtake each other's rounds, so that many are retried.
func TestContendedPipelinesCountInOrderAndOnce(t *testing.T) {
	s := startSlowSite(t)
	conns := slices.Concat(dialAccepted(t, s.proxy.Addr, 2), dialAccepted(t, s.addProxy(t, binary).Addr, 2))
	counts := make([][]int64, len(conns))
	var clients sync.WaitGroup
	for i, c := range conns {
		clients.Go(func() {
			for range 30 {
				counts[i] = append(counts[i], countInPipeline(t, c, 50)...)
			}
			if !slices.IsSorted(counts[i]) {
				t.Errorf("connection %d counted out of order", i)
			}
		})
	}
	clients.Wait()
	wantEachCountOnce(t, slices.Concat(counts...))
}

func countInPipeline(t *testing.T, c *harness.Conn, n int) (counts []int64) {
	for range n {
		c.Queue("INCR", "requests")
	}
	if err := c.Flush(); err != nil {
		t.Error(err)
	}
	for range n {
		reply, err := c.Read()
		count, invalid := strconv.ParseInt(strings.TrimPrefix(reply, ":"), 10, 64)
		if invalid != nil {
			t.Errorf("INCR: %s, %v", reply, err)
		}
		counts = append(counts, count)
	}
	return counts
}

func TestSharedRoundWithoutAQuorumFailsEveryCommand(t *testing.T) {
	s := startSlowSite(t)
	c := dialAccepted(t, s.proxy.Addr, 1)[0]
	countInPipeline(t, c, 1)
	s.masters[0].Kill()
	s.masters[1].Kill()
	commands := slices.Repeat([][]string{{"INCR", "requests"}, {"GET", "requests"}, {"SET", "requests", "0", "NX", "EX", "60"}}, 50)
	for _, args := range commands {
		c.Queue(args...)
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	for _, args := range commands {
		if reply, err := c.Read(); !strings.HasPrefix(reply, "-UNAVAILABLE NOQUORUM") {
			t.Fatalf("%s: got %s, %v, want NOQUORUM", args, reply, err)
		}
	}
}
