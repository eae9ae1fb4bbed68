//go:build linux

package caller

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/torture/ledger"
)

func startRedis(t *testing.T) string {
	t.Helper()
	r, err := harness.StartRedis(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Kill)
	return r.Addr()
}

func styleNamed(name string) waitStyle {
	return waitStyles[slices.IndexFunc(waitStyles, func(s waitStyle) bool { return s.name == name })]
}

// runAtOnce runs a job whose holders release immediately.
func (q *waiting) runAtOnce() {
	close(q.load.stopped)
	q.run(q.shortly())
}

func TestWaitersFindNothingOnRedis(t *testing.T) {
	addr := startRedis(t)
	for _, s := range (&Crew{Direct: true}).usableWaitStyles() {
		for seed := range uint64(20) {
			j := newTestJob(t, addr, addr)
			j.rand, j.key = rand.New(rand.NewPCG(seed, 0)), fmt.Sprint(s.name, ":", seed)
			q := j.newWaiting(s, false)
			q.interval = hangTimeout
			q.runAtOnce()
			if found := kindsFound(j); len(found) > 0 || j.load.totals.HandOvers == 0 {
				t.Errorf("%s, seed %d: got %v after %d hand-overs, want no finding", s.name, seed, j.crew.Ledger.Findings(), j.load.totals.HandOvers)
			}
		}
	}
}

func TestWaitersFindPlantedReleases(t *testing.T) {
	addr := startRedis(t)
	script := func(old, planted string) func(*waitCommands) {
		return func(c *waitCommands) { c.release[1] = strings.Replace(c.release[1], old, planted, 1) }
	}
	for _, tt := range []struct {
		name, style string
		plant       func(*waitCommands)
		want        ledger.Kind
	}{
		{"no signal", "signal", script("redis.call('lpush', KEYS[2], 1)", ""), ledger.Asleep},
		{"no message", "channel", script("redis.call('publish', KEYS[2], 0)", ""), ledger.Asleep},
		{"the lock stays", "signal", script("redis.call('del', KEYS[1])", ""), ledger.Stuck},
		{"two signals", "signal", script("KEYS[2], 1)", "KEYS[2], 1, 1)"), ledger.Wrong},
		{"another element", "list", script("KEYS[2], ARGV[1])", "KEYS[2], 'x')"), ledger.Wrong},
		{"a lost permit", "semaphore", func(c *waitCommands) { c.release = c.release[:3] }, ledger.Lost},
	} {
		j, s := newTestJob(t, addr, addr), styleNamed(tt.style)
		commands := s.commands
		j.key, s.commands = strings.ReplaceAll(tt.name, " ", "-"), func(key, token string) waitCommands {
			c := commands(key, token)
			tt.plant(&c)
			return c
		}
		q := j.newWaiting(s, false)
		q.interval = 20 * time.Millisecond
		if tt.want == ledger.Wrong || tt.want == ledger.Stuck { // these need the wake-up, however late
			q.interval = hangTimeout
		}
		if q.runAtOnce(); !slices.Contains(kindsFound(j), tt.want) {
			t.Errorf("%s: got %v, want %v", tt.name, j.crew.Ledger.Findings(), tt.want)
		}
	}
}

func TestDrainWaitsForCommandsInFlight(t *testing.T) {
	j := newTestJob(t, fakeProxy(t, "+PONG"), fakeProxy(t))
	c, drained := j.load.get(0), make(chan struct{})
	go func() {
		j.load.Drain(0)
		close(drained)
	}()
	for proxy := 0; proxy == 0; time.Sleep(time.Millisecond) {
		j.load.reach(0, func(e *endpoint) { proxy = e.proxy })
	}
	if op := j.begin(c, pipeline{{"PING"}})()[0]; op.Reply != "+PONG" {
		t.Errorf("got %s during the drain, want +PONG", op.Reply)
	}
	j.load.put(c)
	<-drained
}
