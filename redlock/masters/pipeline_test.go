package masters

import (
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/abstain"
	"redlock-proxy/redlock/membership"
)

// distantServer is a server whose replies are delayed.
type distantServer struct {
	*realredis.Server
	front *realredis.Server // the address for the proxy
	hold  sync.Mutex        // no reply passes while it is locked
}

func startDistant(t *testing.T, delay time.Duration) *distantServer {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	s := &distantServer{Server: realredis.Run(t), front: &realredis.Server{Addr: ln.Addr().String()}}
	go func() {
		for {
			in, err := ln.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", s.Addr)
			if err != nil {
				_ = in.Close()
				return
			}
			go copyDelayed(out, in, 0, new(sync.Mutex))
			go copyDelayed(in, out, delay, &s.hold)
		}
	}()
	return s
}

func copyDelayed(to, from net.Conn, delay time.Duration, hold *sync.Mutex) {
	writes := make(chan func(), 1024)
	defer close(writes)
	go func() {
		for write := range writes {
			write()
		}
		_ = to.Close()
	}()
	for {
		buf := make([]byte, 8<<10)
		n, err := from.Read(buf)
		if err != nil {
			return
		}
		due := time.Now().Add(delay)
		writes <- func() {
			time.Sleep(time.Until(due))
			hold.Lock()
			defer hold.Unlock()
			_, _ = to.Write(buf[:n])
		}
	}
}

func TestBatchesAndControlCommandsDoNotWaitForReplies(t *testing.T) {
	t.Parallel()
	s := startDistant(t, 10*time.Millisecond)
	c := openCluster(t, s.front)
	awaitVoters(t, c, "1", "")
	conn, _ := c.databases[0].reconciler.ups[0].connection()
	var all sync.WaitGroup
	defer all.Wait()
	s.hold.Lock()
	defer s.hold.Unlock()
	for _, key := range []string{"a", "control", "b", "c"} {
		all.Go(func() {
			if key == "control" { // not through rueidis, where it could queue behind a background command
				if _, _, err := conn.exchange(dial.AppendCommand(nil, "INCR", key), 1, false); err != nil {
					t.Error(err)
				}
			} else if out := startMany(t, c, time.Minute, lockSwap(key, "t"))[0]; !out.Applied {
				t.Errorf("%s: %+v", key, out)
			}
		})
		realredis.Await(t, key+" reaches the master", func() bool { return s.Must("EXISTS "+key) == ":1" })
	}
}

func TestKeyOrderHoldsAcrossBatchesInFlight(t *testing.T) {
	// Not parallel: the burst saturates a core.
	s := startDistant(t, 20*time.Millisecond)
	c := openPatient(t, s.front)
	awaitVoters(t, c, "1", "")
	var swaps []redlock.Swap
	for i := range batchLimit + 100 {
		swaps = append(swaps, longLock("k", fmt.Sprint(i)), unlockSwap("k", fmt.Sprint(i)))
	}
	for i, out := range startMany(t, c, time.Minute, swaps...) {
		if out.Err != nil || !out.Applied {
			t.Fatalf("operation %d: %+v", i, out)
		}
	}
}

func TestSkippedCallsAreResentUnlessALaterBatchOvertookThem(t *testing.T) {
	call := func(key string) *redlock.Call { return &redlock.Call{Table: &redlock.Swap{Key: []byte(key)}} }
	a1, b1, a2, b2, queued := call("a"), call("b"), call("a"), call("b"), call("b")
	skipped, done := redlock.Answer{Status: redlock.Failed, ReasonKind: abstain.NoScript}, redlock.Answer{Status: redlock.Answered}
	w := newWorker(&upstream{gate: new(gate), clock: redlock.SystemClock()})
	first, second := w.newFlight(0), w.newFlight(0)
	first.calls, first.answers = []*redlock.Call{a1, b1}, []redlock.Answer{skipped, skipped}
	second.calls, second.answers = []*redlock.Call{a2, b2}, []redlock.Answer{done, skipped}
	w.queue.push(queued)

	w.withholdSkipped(first)
	w.land()
	if f, _ := w.take(true); f != nil || len(first.calls) > 0 {
		t.Fatal("the skipped calls did not hold back the queue")
	}
	w.withholdSkipped(second)
	w.land()
	if !slices.Equal(second.calls, []*redlock.Call{a1, a2}) || second.answers[0].Status != redlock.Failed {
		t.Errorf("the overtaken call did not fail: %+v", second.answers)
	}
	if w.take(true); !slices.Equal(w.batch, []*redlock.Call{b1, b2, queued}) {
		t.Error("the next batch does not resend the calls on b in order")
	}
}

func TestWindow(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		name           string
		roundTrip      time.Duration
		flights, bytes int
		wait           time.Duration
		full           bool
	}{
		{"nearby and idle", ms / 10, 0, 0, 0, false},
		{"nearby and busy", ms / 10, 1, 0, 0, true},
		{"distant", 64 * ms, maxFlights/2 - 1, 0, 0, false},
		{"paced after a burst", 64 * ms, maxFlights / 2, 0, 2 * ms, false},
		{"too many batches", time.Second, maxFlights, 0, 0, true},
		{"too many bytes", 64 * ms, 2, batchBytes, 0, true},
	} {
		var w window
		w.add(0, maxFlightBytes)
		w.remove()
		for range tt.flights {
			w.add(time.Second, tt.bytes)
		}
		if wait, full := w.wait(time.Second, tt.roundTrip); wait != tt.wait || full != tt.full {
			t.Errorf("%s: got %v, %v, want %v, %v", tt.name, wait, full, tt.wait, tt.full)
		}
	}
}

func TestRoundTripFollowsDistanceButNotAStall(t *testing.T) {
	var r roundTrip
	now := time.Second
	for i, step := range []struct{ took, want time.Duration }{{1, 1}, {600, 1}, {1, 1}, {70, 1}, {70, 70}, {4, 4}} {
		now += time.Second
		r.observe(now-step.took*time.Millisecond, now, 0)
		if got, want := r.get(), step.want*time.Millisecond; got != want {
			t.Errorf("sample %d: got %v, want %v", i, got, want)
		}
	}
}

func TestAnEarlierReadDoesNotReplaceAWrittenRecord(t *testing.T) {
	t.Parallel()
	c := openCluster(t, realredis.Run(t))
	awaitVoters(t, c, "1", "")
	s := c.databases[0].reconciler
	s.mu.Lock()
	defer s.mu.Unlock()
	u := s.ups[0]
	conn, _ := u.connection()
	earlier, err := conn.showEnd()
	if err != nil {
		t.Fatal(err)
	}
	view := u.view()
	written := append(slices.Clone(view.Record), ' ')
	if err := u.write(&view, &membership.Status{Write: written}, false); err != nil {
		t.Fatal(err)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.adopt(conn.generation, earlier); !slices.Equal(u.raw, written) {
		t.Errorf("got record %q, want %q", u.raw, written)
	}
}
