package main

import (
	"strconv"
	"sync"
	"time"
)

// mostInFlight bounds the cycles that are under way. Further ones wait in the client.
const mostInFlight = 10_000

// offer starts cycles on distinct keys at a rate per second, whether or not earlier ones have
// ended, and waits for all. A latency counts from the time at which its cycle was due.
func offer(l locker, prefix string, rate float64, length time.Duration) (sum outcome) {
	var (
		start   = time.Now()
		next    = make(chan int)
		callers sync.WaitGroup
		mu      sync.Mutex // guards sum
	)
	due := func(n int) time.Time { return start.Add(time.Duration(float64(n) * float64(time.Second) / rate)) }
	call := func(n int) {
		var o outcome
		for more := true; more; n, more = <-next {
			completed := len(o.latencies)
			if o.cycle(l, prefix+strconv.Itoa(n), 0, 0, nil); len(o.latencies) > completed {
				o.latencies[completed] = time.Since(due(n))
			}
		}
		mu.Lock()
		defer mu.Unlock()
		sum.merge(o)
	}
	started := 0
	for n := range int(rate * length.Seconds()) {
		time.Sleep(time.Until(due(n)))
		select {
		case next <- n:
		default:
			if started++; started <= mostInFlight {
				callers.Go(func() { call(n) })
			} else {
				next <- n
			}
		}
	}
	close(next)
	callers.Wait()
	return sum
}
