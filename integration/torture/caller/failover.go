//go:build linux

package caller

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/integration/torture/ledger"
)

// The proxies of a [Failover] load.
const (
	failingProxy   = 0
	survivingProxy = 1
)

// lateCommandTime is for how long locks stay held after the recovery, for old commands to reach them.
const lateCommandTime = time.Second

// Failover is a load whose clients are not told about the fault. Each uses a lock of its own
// through the first proxy until a command fails or times out, and then moves to the second.
// Some repeat their release there, and lock again with the same token. The others repeat nothing.
//
// It is for a single fault of the first proxy. A client moves only when its timeout of at least two
// seconds has passed, because a proxy does not promise to stop a release that was given up sooner.
// Every history of such a client is judged.
type Failover struct {
	crew    *Crew
	delays  *rand.Rand
	burst   chan struct{} // closed just before the fault
	failed  atomic.Bool   // the first proxy may fail commands
	drained atomic.Bool   // it was stopped in order
	back    atomic.Bool   // it has resumed or restarted

	mu       sync.Mutex
	totals   Totals
	moved    int            // clients
	relocked map[string]int // by form: locks that were taken again while an abandoned release could still run
	givenUp  int            // releases that failed and were not repeated
}

// NewFailover returns a load on the first two of the crew's proxies.
func NewFailover(c *Crew) *Failover {
	return &Failover{crew: c, delays: rand.New(rand.NewPCG(c.Seed, 0)), burst: make(chan struct{}), relocked: map[string]int{}}
}

// During runs the clients while a function runs. It returns an error if the fault missed them.
func (f *Failover) During(run func()) (Totals, error) {
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	clients := 0
	start := func(form lockForm, h habit, live func(*mover, context.Context)) {
		for _, c := range f.crew.newCallers(form.name+"-"+string(h), int(timings)) {
			m := f.newMover(c, form, h)
			clients++
			running.Go(func() {
				defer m.close()
				live(m, ctx)
			})
		}
	}
	for _, form := range lockForms {
		for _, h := range []habit{closes, lingers, pings, redials} {
			start(form, h, (*mover).repeatAndLockAgain)
		}
		start(form, repeatsNothing, (*mover).repeatNothing)
	}
	run()
	time.Sleep(lateCommandTime)
	stop()
	running.Wait()
	return f.totals, f.checkCoverage(clients)
}

// checkCoverage returns an error unless the histories for which the load exists have happened.
func (f *Failover) checkCoverage(clients int) error {
	if f.moved < clients {
		return fmt.Errorf("only %d of %d clients moved to the second proxy", f.moved, clients)
	}
	if f.drained.Load() { // a drain should interrupt no release
		return nil
	}
	for _, form := range lockForms {
		if f.relocked[form.name] == 0 {
			return fmt.Errorf("no client of %s locks gave up a release and locked again during the fault", form.name)
		}
	}
	if f.givenUp == 0 {
		return errors.New("no client without retries lost a release")
	}
	return nil
}

// Burst makes some clients release their locks, and returns while those commands are in flight.
// It may be called once.
func (f *Failover) Burst() {
	close(f.burst)
	time.Sleep(between(f.delays, 0, 3*time.Millisecond))
}

// Release does nothing, because the load has no waiters.
func (f *Failover) Release() {}

// FailOver calls fail. The clients have to notice the failure themselves.
func (f *Failover) FailOver(_ int, fail func()) {
	f.failed.Store(true)
	fail()
}

// Pause is FailOver.
func (f *Failover) Pause(proxy int, pause func()) { f.FailOver(proxy, pause) }

// Drain notes that the first proxy is about to stop in order, which must leave no lock held.
func (f *Failover) Drain(int) {
	f.drained.Store(true)
	f.failed.Store(true)
}

// Restore notes that the fault is over. The clients stay on the second proxy.
func (f *Failover) Restore(int) { f.back.Store(true) }

func (f *Failover) count(op ledger.Op) {
	f.update(func() {
		f.totals.Commands++
		if op.Reply == ledger.Interrupted {
			f.totals.Unknown++
			return
		}
		f.totals.Worst = max(f.totals.Worst, op.Arrived-op.Sent)
	})
}

// update changes the load's counts.
func (f *Failover) update(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}
