package deploy

import (
	"bufio"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

const elementSize = 4096

// TestLongRepliesStreamBesideOtherClients reads a long list while cache clients keep the shared
// connections to the data backend busy.
func TestLongRepliesStreamBesideOtherClients(t *testing.T) {
	tier.Set(t, tier.Stress)
	for _, test := range []struct{ readers, size, maxPeak int }{
		{1, 200 * mib, 150 * mib},
		{4, 100 * mib, smallestMemoryLimit / 2}, // they compete for processors, so they do not always keep up
	} {
		t.Run(fmt.Sprint("readers=", test.readers), func(t *testing.T) {
			p := startLimitedProxy(t)
			replySize := storeList(t, p.data, test.size)
			defer startBystanders(t, p).check(t)
			defer useCache(t, p.Addr, 16)()
			var readers sync.WaitGroup
			for _, c := range connect(t, p.Addr, test.readers, ping) {
				readers.Go(func() {
					// Its own second command waits behind the reply, in case no other client's does.
					_, err := c.Write(slices.Concat(harness.Command("LRANGE", "jobs", "0", "-1"), ping, harness.Command("LLEN", "jobs")))
					if n, _ := bufio.NewReaderSize(c.Conn, mib).Discard(replySize); err != nil || n != replySize {
						t.Errorf("got %d of %d bytes (%v)", n, replySize, err)
					}
				})
			}
			readers.Wait()
			_, peak, err := p.Memory()
			t.Logf("peak %d MiB", peak/mib)
			if err != nil || peak > int64(test.maxPeak) {
				t.Errorf("got a peak of %d MiB of resident memory (%v), want at most %d", peak/mib, err, test.maxPeak/mib)
			}
		})
	}
}

// storeList stores the list "jobs" on a server, and returns the size of the reply that has all of it.
func storeList(t *testing.T, addr string, size int) int {
	const batch = 1024
	push := append([]string{"RPUSH", "jobs"}, slices.Repeat([]string{filler(elementSize)}, batch)...)
	elements := size / elementSize
	for n := batch; n <= elements; n += batch {
		expectEach(t, addr, fmt.Sprint(":", n), push)
	}
	return len(fmt.Sprintf("*%d\r\n", elements)) + elements*len(fmt.Sprintf("$%d\r\n%s\r\n", elementSize, push[2]))
}

// useCache starts clients that keep reading a small value. Each of their reads must succeed.
func useCache(t *testing.T, addr string, clients int) (stop func()) {
	var stopped atomic.Bool
	var running sync.WaitGroup
	expectEach(t, addr, "+OK", []string{"SET", "page", "text"})
	for _, c := range connect(t, addr, clients, ping) {
		running.Go(func() {
			for ; !stopped.Load(); time.Sleep(5 * time.Millisecond) {
				if err := expect(c, `"text"`, "GET", "page"); err != nil {
					t.Errorf("a cache client has failed: %v", err)
					return
				}
			}
		})
	}
	return func() {
		stopped.Store(true)
		running.Wait()
	}
}
