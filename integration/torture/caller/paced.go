//go:build linux

package caller

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"redlock-proxy/integration/torture/ledger"
)

const (
	leaders         = 6
	idleConnections = 16 // to each proxy, at the start
	leastJobs       = 3  // of each workload
)

// Paced is the light load that must not notice a single fault. It records what it does notice
// as findings. Only commands in flight on a failing proxy have an unknown outcome.
type Paced struct {
	*pool
	crew      *Crew
	workloads []workload
	leaders   int
	scale     int // of the waiters
	bursts    *rand.Rand
	running   sync.WaitGroup
	stopped   chan struct{} // closed when no more jobs start

	mu         sync.Mutex
	started    int
	finished   map[string]int // jobs by workload
	handOvers  map[string]int // by style of waiting
	totals     Totals
	last, next *trigger
	delays     *rand.Rand // of the releases in a burst
}

// Totals summarizes the commands of a [Paced] load.
type Totals struct {
	Commands  int
	Unknown   int           // in flight on a failing proxy
	HandOvers int           // releases that woke their waiters
	Worst     time.Duration // the longest wait for a reply, apart from waiters
}

// NewPaced returns a load on the crew's proxies.
func NewPaced(c *Crew) *Paced {
	p := NewWaiters(c, 1)
	p.workloads, p.leaders = slices.Concat(workloads, p.workloads), leaders
	return p
}

// NewWaiters returns a load that has only waiters, scale times as many as [NewPaced] has.
// With [Crew.Strict], it also records histories.
func NewWaiters(c *Crew, scale int) *Paced {
	p := &Paced{pool: newPool(c.Proxies), crew: c, scale: scale,
		bursts: rand.New(rand.NewPCG(c.Seed, 0)), delays: rand.New(rand.NewPCG(c.Seed, 2)),
		stopped: make(chan struct{}), last: newTrigger(), next: newTrigger(),
		finished: map[string]int{}, handOvers: map[string]int{}}
	if c.Strict {
		p.workloads = strictWorkloads
	}
	return p
}

// During starts jobs while a function runs, and then waits for them. It returns an error if a
// workload hardly ran.
func (p *Paced) During(run func()) (Totals, error) {
	defer p.close()
	p.fill(idleConnections)
	ctx, stop := context.WithCancel(context.Background())
	for range p.leaders {
		p.start(workload{name: "leader", run: func(j *job) { j.lead(ctx) }})
	}
	p.startWaiters(ctx)
	if len(p.workloads) > 0 {
		p.running.Go(func() { p.pace(ctx) })
	}
	run()
	stop()
	close(p.stopped)
	p.running.Wait()
	for _, s := range p.crew.usableWaitStyles() {
		if n := p.handOvers[s.name]; n < leastJobs {
			return p.totals, fmt.Errorf("workload %s woke its waiters only %d times", s.name, n)
		}
	}
	for _, w := range p.workloads {
		if n := p.finished[w.name]; n < leastJobs {
			return p.totals, fmt.Errorf("workload %s ran only %d times", w.name, n)
		}
	}
	return p.totals, nil
}

// pace starts each workload at its rate, in random order.
func (p *Paced) pace(ctx context.Context) {
	var second []workload
	for _, w := range p.workloads {
		second = append(second, slices.Repeat([]workload{w}, w.perSecond)...)
	}
	random, ticks := rand.New(rand.NewPCG(p.crew.Seed, 1)), time.Tick(time.Second/time.Duration(len(second)))
	for {
		for _, i := range random.Perm(len(second)) {
			select {
			case <-ticks:
				p.start(second[i])
			case <-ctx.Done():
				return
			}
		}
	}
}

// Burst releases the locks that have waiters, and starts every workload. It returns while their
// first commands are in flight.
func (p *Paced) Burst() {
	p.beginReleases()
	for _, w := range p.workloads {
		p.start(w)
	}
	time.Sleep(between(p.bursts, time.Millisecond, 3*time.Millisecond))
}

func (p *Paced) start(w workload) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.started++
	j := &job{caller: p.crew.newCallers(w.name, 1)[0], load: p, key: fmt.Sprintf("%s:%d", w.name, p.started), home: p.started}
	p.running.Go(func() {
		w.run(j)
		if p.crew.Strict {
			j.requireDecidable()
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.finished[w.name]++
	})
}

func (p *Paced) count(op ledger.Op) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.totals.Commands++
	p.totals.Worst = max(p.totals.Worst, op.Arrived-op.Sent)
	if op.Reply == ledger.Interrupted {
		p.totals.Unknown++
	}
}
