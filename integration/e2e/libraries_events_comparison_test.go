package e2e

import (
	"errors"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

const (
	jobInterval = 150 * time.Millisecond
	// jobsPerStage is how many jobs follow an event, and how many must then succeed.
	jobsPerStage = 5
	// jobsAtOnce is how many jobs Celery's producer and rueidis run at a time. The others repeat their commands.
	jobsAtOnce = 2
	// jobPatience is when a job counts as lost. BullMQ takes up to a minute to recover a stalled job.
	jobPatience = 75 * time.Second
	// heldLock is held from the first job to the last, so that every move has a lock to carry.
	heldLock = "lock:held"
)

// eventComparison gives the same jobs, at the same times, to two instances of a workload.
// The control has one Redis. The other instance has two zones, each with a proxy.
type eventComparison struct {
	t                *testing.T
	workload         workload
	control, proxied *workloadSite
	masters          masters
	proxies          [2]*harness.Proxy
	fronts           [2]*harness.Relay // the addresses of the proxied instance; they act as load balancers
	submitted        atomic.Int64      // the number of the last job
	cuts             int               // how often the connections to both addresses have ended
}

// workloadSite is an instance of a workload with its Redis.
type workloadSite struct {
	redis  *harness.Redis
	routes [2]string // from each zone to the Redis
	ledger *jobLedger
	submit func(job int)

	awaited int // the last job that has been waited for, so that a lost one delays the test only once
}

// compareWorkloads runs a scene for all workloads at once, each on its own servers.
func compareWorkloads(t *testing.T, scene func(*eventComparison)) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4)) // by default, rueidis then uses four connections
	var all sync.WaitGroup
	for _, w := range installWorkloads(t) {
		all.Go(func() { // t.Parallel would run only one workload per core
			t.Run(w.name, func(t *testing.T) {
				c := startEventComparison(t, w)
				defer c.expectNoMoreHarm() // it also explains a scene that has failed
				scene(c)
				c.awaitJobs(c.control)
			})
		})
	}
	all.Wait()
}

func startEventComparison(t *testing.T, w workload) *eventComparison {
	c := &eventComparison{t: t, workload: w, masters: startMasters(t, 3), control: startWorkloadSite(t, w), proxied: startWorkloadSite(t, w)}
	fronts, _ := relayed(t, masters{c.proxied.redis, c.proxied.redis})
	c.fronts = [2]*harness.Relay(fronts)
	c.pointAtRedis()
	return c
}

func startWorkloadSite(t *testing.T, w workload) *workloadSite {
	r := startBackend(t, "--appendonly", "yes")
	s := &workloadSite{redis: r, routes: [2]string{r.Addr(), r.Addr()}, ledger: newJobLedger()}
	if w.distance > 0 {
		relays, addrs := relayed(t, masters{r})
		relays[0].Delay(w.distance)
		s.routes[1] = addrs[0]
	}
	return s
}

// pointAtRedis lets the new connections of the proxied instance bypass the proxies.
func (c *eventComparison) pointAtRedis() {
	for zone, front := range c.fronts {
		front.Retarget(c.proxied.routes[zone])
	}
}

// startProxies gives the new connections to new proxies. keysFlag takes the workload's patterns.
func (c *eventComparison) startProxies(keysFlag string) {
	for zone := range c.proxies {
		c.startProxy(zone, keysFlag)
	}
}

func (c *eventComparison) startProxy(zone int, keysFlag string) {
	flags := []string{"--application", "shop", "--data", c.proxied.routes[zone], keysFlag, c.workload.lockKeys, "--drain-time", rollingDrain.String()}
	c.proxies[zone] = startProxy(c.t, c.masters, slices.Concat(flags, c.workload.flags)...)
	c.fronts[zone].Retarget(c.proxies[zone].Addr)
}

// startWorkload returns once both instances work.
func (c *eventComparison) startWorkload() {
	c.control.submit = c.workload.start(c.t, c.control.routes, c.control.ledger.record)
	c.proxied.submit = c.workload.start(c.t, [2]string{c.fronts[0].Addr(), c.fronts[1].Addr()}, c.proxied.ledger.record)
	if reply := do(c.t, c.fronts[0].Addr(), acquire(heldLock, "holder", "3600000")...); reply != "+OK" {
		c.t.Fatalf("acquiring %s: %s", heldLock, reply)
	}
	c.submit(1)
	c.awaitJobs(c.control, c.proxied)
	c.expectWork()
	if n := c.control.ledger.tally(1, c.lastJob()); n.rejected > 0 {
		c.t.Fatalf("the control does not work: %+v", n)
	}
}

func (c *eventComparison) lastJob() int { return int(c.submitted.Load()) }

func (c *eventComparison) submit(jobs int) {
	for range jobs {
		time.Sleep(jobInterval)
		job := int(c.submitted.Add(1))
		c.control.submit(job)
		c.proxied.submit(job)
	}
}

// underTraffic submits jobs before, during and after an event. Then it requires that new jobs succeed.
func (c *eventComparison) underTraffic(event func()) {
	c.submit(1)
	before := c.lastJob()
	var ended atomic.Bool
	var traffic sync.WaitGroup
	traffic.Go(func() {
		for !ended.Load() {
			c.submit(1)
		}
	})
	func() {
		defer traffic.Wait()
		defer ended.Store(true) // also if the event fails the test
		if event(); c.lastJob() == before {
			c.t.Error("no job was submitted during the event")
		}
	}()
	c.submit(jobsPerStage)
	c.awaitJobs(c.proxied)
	c.expectWork()
}

// awaitJobs waits until these sites have completed or rejected every job. If the proxied instance
// loses jobs, the control has had the same time for its own.
func (c *eventComparison) awaitJobs(sites ...*workloadSite) {
	_ = harness.Eventually(jobPatience, func() error { // expectNoMoreHarm counts what is left
		for _, s := range sites {
			if s.ledger.tally(s.awaited+1, c.lastJob()).open() > 0 {
				return errors.New("jobs are open")
			}
		}
		return nil
	})
	for _, s := range sites {
		s.awaited = c.lastJob()
	}
}

// expectWork requires that the proxied instance completes new jobs, and that heldLock is still held.
func (c *eventComparison) expectWork() {
	c.t.Helper()
	first := c.lastJob() + 1
	c.submit(jobsPerStage)
	c.awaitJobs(c.proxied)
	if n := c.proxied.ledger.tally(first, c.lastJob()); n.done != jobsPerStage {
		c.t.Fatalf("of %d new jobs, %d are done: %+v", jobsPerStage, n.done, n)
	}
	for _, front := range c.fronts {
		if holder := do(c.t, front.Addr(), "GET", heldLock); holder != `"holder"` {
			c.t.Fatalf("GET %s: got %s, want its holder", heldLock, holder)
		}
	}
}

// expectNoMoreHarm compares the lost jobs, and the failures of each kind.
func (c *eventComparison) expectNoMoreHarm() {
	t := c.t
	got, control := c.proxied.ledger.tally(1, c.lastJob()), c.control.ledger.tally(1, c.lastJob())
	failures, controlFailures := c.proxied.ledger.failuresByKind(), c.control.ledger.failuresByKind()
	t.Logf("%s with proxies: %+v, failures: %v", c.workload.name, got, failures)
	t.Logf("%s on one Redis: %+v, failures: %v", c.workload.name, control, controlFailures)
	if got.open() > control.open() {
		t.Errorf("%d jobs are lost, but %d on one Redis", got.open(), control.open())
	}
	for kind, n := range failures {
		limit := controlFailures[kind]
		if kind == disconnected {
			limit += c.cuts * jobsAtOnce // chance decides, on either side, whether a cut meets these jobs
		}
		if n > limit {
			t.Errorf("%d failures, but %d on one Redis: %s", n, controlFailures[kind], kind)
		}
	}
}
