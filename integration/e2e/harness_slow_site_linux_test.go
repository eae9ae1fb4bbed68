package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// slowSite is a proxy on three durable masters, whose disk and network can be slowed down.
type slowSite struct {
	masters masters
	disk    *harness.Disk
	relays  []*harness.Relay
	addrs   []string // of the relays
	proxy   *harness.Proxy
}

func startSlowSite(t *testing.T, flags ...string) *slowSite {
	t.Helper()
	tool(t, "gcc")
	disk, err := harness.NewDisk(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	s := &slowSite{disk: disk}
	for range 3 {
		r, err := harness.StartRedisWith(disk.Env(), t.TempDir(), persistent...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(r.Kill)
		s.masters = append(s.masters, r)
	}
	s.relays, s.addrs = relayed(t, s.masters)
	s.proxy = s.addProxy(t, binary, flags...)
	return s
}

func (s *slowSite) addProxy(t *testing.T, program string, flags ...string) *harness.Proxy {
	t.Helper()
	p := startProgram(t, program, s.addrs, flags...)
	for _, addr := range s.addrs {
		waitVotes(t, p, addr, 1, soon)
	}
	return p
}

// slowdown is a fault that may only delay commands.
type slowdown struct {
	name string
	// around calls send during the fault. A stall is over when it returns; other faults end with the test.
	around func(t *testing.T, s *slowSite, send func())
	steady bool
}

func (m masters) whileFrozen(f func()) {
	for _, r := range m {
		r.Freeze()
		defer r.Thaw()
	}
	f()
}

func mastersStall(n int, length time.Duration) slowdown {
	return slowdown{name: fmt.Sprintf("%d masters stall for %v", n, length), around: func(_ *testing.T, s *slowSite, send func()) {
		over := time.After(length)
		s.masters[:n].whileFrozen(func() {
			send()
			<-over
		})
	}}
}

// proxyStalls holds the masters' replies until the proxy has stopped, so that rounds are in flight.
func proxyStalls(length time.Duration) slowdown {
	return slowdown{name: fmt.Sprint("the proxy stalls for ", length), around: func(t *testing.T, s *slowSite, send func()) {
		over := time.After(length)
		s.masters.whileFrozen(func() {
			send()
			time.Sleep(30 * time.Millisecond)
			if err := s.proxy.Suspend(); err != nil {
				t.Error(err)
			}
		})
		<-over
		s.proxy.Thaw()
	}}
}

func fsyncTakes(latency time.Duration) slowdown {
	return slowdown{name: fmt.Sprint("fsync takes ", latency), steady: true, around: func(t *testing.T, s *slowSite, send func()) {
		set := func(d time.Duration) {
			if err := s.disk.SetLatency(d); err != nil {
				t.Fatal(err)
			}
		}
		set(latency)
		t.Cleanup(func() { set(0) })
		start := time.Now()
		if do(t, s.masters[0].Addr(), "EVAL", "redis.call('SET', KEYS[1], 1) redis.call('DEL', KEYS[1])", "1", "probe"); time.Since(start) < latency {
			t.Fatal("the disk shim does not delay writes")
		}
		send()
	}}
}

func jitterUpTo(roundTrip time.Duration) slowdown {
	return slowdown{name: fmt.Sprint("jitter up to ", roundTrip), steady: true, around: func(t *testing.T, s *slowSite, send func()) {
		var jitter sync.WaitGroup
		jitter.Go(func() { harness.Jitter(t.Context(), s.relays, roundTrip, rand.New(rand.NewPCG(1, 2))) })
		t.Cleanup(jitter.Wait)
		send()
	}}
}

// repeatDuring lets n clients call step again and again while during runs.
func repeatDuring(t *testing.T, n int, step func(client, round int) error, during func()) {
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for client := range n {
		clients.Go(func() {
			for round := 0; ctx.Err() == nil; round++ {
				if err := step(client, round); err != nil {
					t.Errorf("client %d: %v", client, err)
					return
				}
			}
		})
	}
	during()
}
