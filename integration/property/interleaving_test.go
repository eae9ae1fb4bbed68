package property

import (
	"context"
	"debug/buildinfo"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/internal/testenv"
)

// Several clients send long pipelines at once, while the masters are slow and connections end at
// random points. The proxies assert their invariants. The seed fixes the commands and the faults,
// but not their timing.
func TestInterleavedPipelines(t *testing.T) {
	t.Parallel()
	c := newChaos(t)
	rapid.Check(t, c.runCase)
	t.Logf("compared %d replies with Redis; endings: %v", c.compared, c.endings)
	if c.compared == 0 {
		t.Error("no reply was compared with Redis")
	}
	c.checkIdle(t)
}

// chaos is two proxies that reach each master through their own relay.
type chaos struct {
	*servers
	proxies  [proxyCount]*harness.Proxy
	relays   [masterCount][proxyCount]*harness.Relay
	compared int
	endings  map[ending]int
}

const masterCount = 3

func newChaos(t *testing.T) *chaos {
	c := &chaos{endings: map[ending]int{}}
	for m := range c.relays {
		master := startRedis(t)
		for p := range c.relays[m] {
			relay, err := harness.StartRelay(master)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(relay.Close)
			c.relays[m][p] = relay
		}
	}
	d, binary := deployment{consensus: *consensus}, assertingBinary(t)
	for p := range c.proxies {
		var masters []string
		for m := range c.relays {
			masters = append(masters, c.relays[m][p].Addr())
		}
		c.proxies[p] = startProxy(t, binary, masters, modeFlags())
		d.proxyAddrs[p] = c.proxies[p].Addr
	}
	c.servers = newServers(t, d)
	return c
}

// assertingBinary returns a proxy that checks its invariants.
func assertingBinary(t *testing.T) string {
	asserts := func(s debug.BuildSetting) bool {
		return s.Key == "-race" || s.Key == "-tags" && strings.Contains(s.Value, "invariants")
	}
	binary := os.Getenv("TEST_PROXY_BINARY")
	if info, err := buildinfo.ReadFile(binary); err == nil && slices.ContainsFunc(info.Settings, asserts) {
		return binary
	}
	binary, err := harness.Build("../..", t.TempDir(), "-tags=invariants")
	if err != nil {
		t.Fatal(err)
	}
	return binary
}

func (c *chaos) runCase(t *rapid.T) {
	c.awaitMasters(t)
	fault, actors := drawMasterFault(t), c.drawActors(t)
	var running sync.WaitGroup
	stop := fault.start(c)
	for _, a := range actors {
		running.Go(a.act)
	}
	running.Wait()
	stop()
	for _, a := range actors {
		c.endings[a.ending]++
		c.sent[a.index] += len(a.replies) // the proxy may not have read the others
		a.logf("%v; %s", fault, a.describe())
		a.checkOrder()
		if !a.contends {
			c.compared += a.compareWithRedis(fault.mayFailCommands())
		}
	}
}

// awaitMasters waits until the proxies have recovered from the previous case.
func (c *chaos) awaitMasters(t *rapid.T) {
	for _, p := range c.proxies {
		err := eventually(p, func() error {
			info, err := harness.Do(p.Addr, "INFO", "redlock")
			if err == nil && !strings.Contains(info, fmt.Sprintf("voting:%d", masterCount)) {
				err = fmt.Errorf("a master does not vote:\n%s", info)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// eventually waits until a check of a proxy passes, unless the proxy crashes.
func eventually(p *harness.Proxy, check func() error) error {
	return harness.Eventually(testenv.HangTimeout, func() error {
		err := check()
		if err != nil && !p.Alive() {
			return errors.Join(harness.ErrEnded, err)
		}
		return err
	})
}

// checkIdle checks that the connections have left nothing behind. A job that never ends keeps its
// connection in the count.
func (c *chaos) checkIdle(t *testing.T) {
	if t.Failed() {
		return
	}
	for _, p := range c.proxies {
		for _, gauge := range []string{"connections", "client_buffers_bytes", "queue_length", "locks_kept"} {
			err := eventually(p, func() error {
				value, err := p.Metric("redlock_proxy_" + gauge)
				if err == nil && value != 0 {
					err = fmt.Errorf("%s is %v without clients", gauge, value)
				}
				return err
			})
			if err != nil {
				t.Error(err)
			}
		}
	}
}

// masterFault is what happens to the masters during one case.
type masterFault struct {
	seed   uint64
	jitter time.Duration // the longest round trip of a healthy master

	outage  outage
	masters int // how many it affects
	after   time.Duration
}

type outage string

const (
	noOutage   outage = "none"
	shortStall outage = "short stall" // makes grants with a short TTL late
	longStall  outage = "long stall"  // outlasts the op timeout
	reset      outage = "reset"       // ends the connections, and loses what is on its way
)

var stallTimes = map[outage]time.Duration{shortStall: 40 * time.Millisecond, longStall: 1100 * time.Millisecond}

func drawMasterFault(t *rapid.T) masterFault {
	f := masterFault{
		seed:    rapid.Uint64().Draw(t, "jitter seed"),
		jitter:  pick(t, 100*time.Microsecond, time.Millisecond, 4*time.Millisecond),
		outage:  pick(t, noOutage, noOutage, noOutage, shortStall, shortStall, reset),
		masters: 1 + uniform(t, masterCount),
		after:   drawDelay(t),
	}
	if rarely(t, 30) {
		f.outage = longStall
	}
	return f
}

// drawDelay draws up to 64 ms, with every order of magnitude equally likely.
func drawDelay(t *rapid.T) time.Duration {
	return time.Duration(uniform(t, 64<<uniform(t, 11))) * time.Microsecond
}

func (f masterFault) String() string {
	return fmt.Sprintf("round trips up to %v, outage %q of %d masters after %v", f.jitter, f.outage, f.masters, f.after)
}

// mayFailCommands reports whether a command on an uncontended key may have an unknown outcome.
func (f masterFault) mayFailCommands() bool { return f.outage == longStall || f.outage == reset }

// start applies the fault until stop is called.
func (f masterFault) start(c *chaos) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for m := range c.relays {
		relays, random := c.relays[m][:], rand.New(rand.NewPCG(f.seed, uint64(m)))
		running.Go(func() {
			if m < f.masters && f.outage != noOutage {
				before, cancel := context.WithTimeout(ctx, f.after)
				defer cancel()
				harness.Jitter(before, relays, f.jitter, random)
				f.strike(relays)
			}
			harness.Jitter(ctx, relays, f.jitter, random)
		})
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// strike begins the outage of one master, and returns when it is over.
func (f masterFault) strike(relays []*harness.Relay) {
	for _, relay := range relays {
		if relay.Delay(stallTimes[f.outage]); f.outage == reset {
			relay.Cut()
		}
	}
	time.Sleep(stallTimes[f.outage])
}
