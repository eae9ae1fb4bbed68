package hosts

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// pace is a client's pause between two operations.
const pace = 5 * time.Millisecond

// traffic is one client for each workload. A client alternates between the proxies, so that fencing
// tokens and counters must increase across them. It continues after errors, which any fault can cause.
type traffic struct {
	routes []*route
	stop   func() // returns when all clients have ended
}

// route is one client's connection to one proxy.
type route struct {
	workload, addr string
	conn           *harness.Conn // nil if closed; owned by the client's goroutine

	mu        sync.Mutex // guards the fields below
	successes int
	lastError error
}

func startTraffic(t *testing.T, l *ledger, proxies ...*proxy) *traffic {
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	tr := &traffic{stop: func() {
		cancel()
		clients.Wait()
	}}
	for name, work := range allWorkloads() {
		var routes []*route
		for _, p := range proxies {
			routes = append(routes, &route{workload: name, addr: p.Addr})
		}
		tr.routes = append(tr.routes, routes...)
		clients.Go(func() { runClient(ctx, routes, work, l) })
	}
	t.Cleanup(tr.stop)
	return tr
}

func runClient(ctx context.Context, routes []*route, work workload, l *ledger) {
	for i := 0; ctx.Err() == nil; i++ {
		r := routes[i%len(routes)]
		r.record(r.run(work, l))
		time.Sleep(pace)
	}
	for _, r := range routes {
		r.disconnect()
	}
}

func (r *route) run(work workload, l *ledger) (err error) {
	if r.conn == nil {
		if r.conn, err = harness.Dial(r.addr); err != nil {
			return err
		}
	}
	if err = work(r.conn, l); err != nil {
		r.disconnect()
	}
	return err
}

func (r *route) disconnect() {
	if r.conn != nil {
		_ = r.conn.Close() // nothing is left to send
		r.conn = nil
	}
}

func (r *route) record(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.lastError = err
		return
	}
	r.successes++
}

func (r *route) progress() (successes int, lastError error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.successes, r.lastError
}

// awaitProgress waits until every workload has succeeded several more times through every proxy.
func (tr *traffic) awaitProgress(t *testing.T) {
	t.Helper()
	const operations = 10
	before := make([]int, len(tr.routes))
	for i, r := range tr.routes {
		before[i], _ = r.progress()
	}
	await(t, "locking to work", func() error {
		for i, r := range tr.routes {
			if now, lastError := r.progress(); now-before[i] < operations {
				return fmt.Errorf("%s through %s: %d of %d operations; last error: %v", r.workload, r.addr, now-before[i], operations, lastError)
			}
		}
		return nil
	})
}
