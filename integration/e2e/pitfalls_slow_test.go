package e2e

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// stateOf is one of a master's gauges or counters in a proxy's metrics; 0 if
// there is no such series.
func stateOf(t *testing.T, p *harness.Proxy, series string) float64 {
	t.Helper()
	_, page, err := p.Get("/metrics")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(page) {
		if rest, found := strings.CutPrefix(line, series+" "); found {
			v, err := strconv.ParseFloat(strings.TrimSpace(rest), 64)
			if err != nil {
				t.Fatal(err)
			}
			return v
		}
	}
	return 0
}

// votesSeries is the metric that says whether a master votes.
func votesSeries(addr string) string {
	return fmt.Sprintf("redlock_proxy_master_votes{master=%q}", addr)
}

// waitVotes waits until the metrics say whether a master votes.
func waitVotes(t *testing.T, p *harness.Proxy, addr string, want float64, timeout time.Duration) {
	t.Helper()
	eventually(t, timeout, func() error {
		if got := stateOf(t, p, votesSeries(addr)); got != want {
			return fmt.Errorf("%s is %v, want %v", votesSeries(addr), got, want)
		}
		return nil
	})
}

// footprint is what a proxy takes.
type footprint struct {
	goroutines float64
	memory     int64
}

func footprintOf(t *testing.T, p *harness.Proxy) footprint {
	t.Helper()
	goroutines, err := p.Metric("go_goroutines")
	if err != nil {
		t.Fatal(err)
	}
	_, peak, err := p.Memory()
	if err != nil {
		t.Fatal(err)
	}
	return footprint{goroutines, peak}
}

// checkBounded wants little more than before, but for what conns more
// connections take: a few goroutines each, and buffers of 64 KB.
func (before footprint) checkBounded(t *testing.T, p *harness.Proxy, conns int) {
	t.Helper()
	after := footprintOf(t, p)
	if limit := before.goroutines + float64(4*conns+20); after.goroutines > limit {
		t.Errorf("%v goroutines, want at most %v", after.goroutines, limit)
	}
	if grown, limit := after.memory-before.memory, int64(maxGrowth+conns<<16); grown > limit {
		t.Errorf("the memory grew by %d MB, want at most %d", grown>>20, limit>>20)
	}
}

// TestThousandsInFlightWhenMastersHang: masters are stopped while acquires are
// on their way, of which up to 5,000 wait at a time. Each is answered in time,
// granted as long as a majority is there and with an error if not, and none costs
// a goroutine (pitfall 36).
func TestThousandsInFlightWhenMastersHang(t *testing.T) {
	tier.Set(t, tier.Timing) // bounds the time to an error
	const conns, each = 50, 100
	for _, hung := range []int{1, 2} {
		t.Run(fmt.Sprintf("%d of 3", hung), func(t *testing.T) {
			m := startMasters(t, 3)
			p := startProxy(t, m)
			before := footprintOf(t, p)
			answered := make(chan stream, conns)
			for i := range conns {
				c := dial(t, p.Addr)
				go func() { answered <- sendStream(c, each, fmt.Sprint("stream:", i)) }()
			}
			time.Sleep(50 * time.Millisecond) // they have begun
			for _, r := range m[:hung] {
				r.Freeze()
			}
			var all stream
			for range conns {
				all.add(<-answered)
			}
			before.checkBounded(t, p, conns)
			for _, r := range m[:hung] {
				r.Thaw()
			}
			t.Logf("%d granted, %d without a quorum, longest %v", all.granted, all.noQuorum, all.slowest)
			if all.err != nil || all.granted+all.noQuorum != conns*each {
				t.Errorf("%d granted, %d without a quorum, error %v, want %d answers", all.granted, all.noQuorum, all.err, conns*each)
			}
			limit := opTimeout + late
			if hung == 2 {
				limit += 2 * opTimeout // an acquire in flight waits for its outcome
			}
			if all.slowest > limit {
				t.Errorf("an answer took %v, want at most %v", all.slowest, limit)
			}
			if hung == 1 && all.noQuorum > 0 || hung == 2 && all.noQuorum == 0 {
				t.Errorf("%d of %d had no quorum with %d masters hung, for instance %s", all.noQuorum, conns*each, hung, all.fault)
			}
			attempt := 0 // an acquire that gets NOQUORUM may still hold its key
			eventually(t, 3*soon, func() error {
				attempt++
				got := do(t, p.Addr, acquire(fmt.Sprint("afterwards:", attempt), "t", lockTTL)...)
				return errorUnless(got == "+OK", "an acquire after the hang got "+got)
			})
		})
	}
}

// stream is what came of the acquires of a connection.
type stream struct {
	granted, noQuorum int
	fault             string // of one without a quorum
	slowest           time.Duration
	err               error
}

func (s *stream) add(other stream) {
	s.granted += other.granted
	s.noQuorum += other.noQuorum
	s.fault = max(s.fault, other.fault)
	s.slowest = max(s.slowest, other.slowest)
	s.err = errors.Join(s.err, other.err)
}

// sendStream sends n acquires, one every 5 ms without waiting for replies, and
// reads those.
func sendStream(c *harness.Conn, n int, name string) (s stream) {
	sent, written := make(chan time.Time, n), make(chan error, 1)
	go func() {
		var err error
		for i := range n {
			c.Queue(acquire(fmt.Sprintf("%s:%d", name, i), "t", lockTTL)...)
			sent <- time.Now()
			err = errors.Join(err, c.Flush())
			time.Sleep(5 * time.Millisecond)
		}
		written <- err
	}()
	for range n {
		reply, err := c.Read()
		switch {
		case err != nil:
			s.err = err
			return s
		case reply == "+OK":
			s.granted++
		case orNoQuorum(reply):
			s.noQuorum++
			s.fault = reply
		default:
			s.err = fmt.Errorf("got %s", reply)
		}
		s.slowest = max(s.slowest, time.Since(<-sent))
	}
	s.err = errors.Join(s.err, <-written)
	return s
}
