package status

import (
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/internal/grants"
	"redlock-proxy/proxy/internal/status/locktest"
)

type idleClient struct{}

func (idleClient) ID() int64    { return 1 }
func (idleClient) Addr() string { return "10.0.0.1:1" }
func (idleClient) Name() string { return "" }

func (idleClient) Identity() *grants.Identity { return new(grants.Identity) }

func TestMissesAreSentAtABoundedRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := New(Config{Locks: locktest.Three(), Logger: slog.New(slog.DiscardHandler)})
		command := func() *Command { return &Command{Client: idleClient{}, Read: time.Now()} }
		queued := func() int {
			synctest.Wait()
			j.missed.mu.Lock()
			defer j.missed.mu.Unlock()
			return len(j.missed.list)
		}
		const locks = 3 * maxMisses
		for i := range locks {
			j.granted(command(), fmt.Append(nil, i), []byte("token"), 100, acquire, time.Now())
		}
		time.Sleep(time.Second)
		j.noteMiss(command(), []byte("unknown"), []byte("token"), false)
		if time.Sleep(time.Millisecond); queued() != 0 {
			t.Fatal("the first miss waits")
		}
		for i := range locks {
			j.noteMiss(command(), fmt.Append(nil, i), []byte("token"), false)
		}
		if time.Sleep(missInterval - time.Millisecond); queued() != maxMisses {
			t.Fatalf("got %d misses for the next question, want %d", queued(), maxMisses)
		}
		if time.Sleep(time.Millisecond); queued() != 0 || j.overruns[overrunLapsed].Load() != locks {
			t.Errorf("got %d overruns, want all %d of this proxy's grants", j.overruns[overrunLapsed].Load(), locks)
		}
	})
}
