package grants

import (
	"testing"
	"testing/synctest"
	"time"
)

// tracked is a connection's holdings with their table.
type tracked struct {
	Holdings
	all  *Table
	read time.Time // of the last release
}

func lockNamed(key string) Lock { return LockOf(0, []byte(key), []byte("token")) }

func (c *tracked) acquire(l Lock) {
	c.all.Put(l, func(g *Grant) { g.SetTTL(c.all.Now(), 3_600_000) })
	c.Granted(c.all, l)
}

func (c *tracked) releaseElsewhere(l Lock) { c.all.Update(l, func(g *Grant) { g.Expiry = 0 }) }

func (c *tracked) release(l Lock) {
	c.releaseElsewhere(l)
	c.read = c.read.Add(time.Millisecond)
	c.Released(l, c.read)
}

func TestHoldings(t *testing.T) {
	a, b, backendA := lockNamed("a"), lockNamed("b"), KeyLock(0, []byte("a"))
	for name, tt := range map[string]struct {
		run            func(c *tracked)
		holds, settled bool
	}{
		"no lock":                  {func(*tracked) {}, false, true},
		"acquired":                 {func(c *tracked) { c.acquire(a) }, true, false},
		"released":                 {func(c *tracked) { c.acquire(a); c.release(a) }, false, true},
		"extended and released":    {func(c *tracked) { c.acquire(a); c.acquire(a); c.release(a) }, false, true},
		"release recorded twice":   {func(c *tracked) { c.acquire(a); c.release(a); c.Released(a, c.read) }, false, true},
		"own, then another's lock": {func(c *tracked) { c.acquire(a); c.release(a); c.release(b) }, false, false},
		"one of two released":      {func(c *tracked) { c.acquire(a); c.acquire(b); c.release(b) }, true, false},
		"released elsewhere":       {func(c *tracked) { c.acquire(a); c.releaseElsewhere(a) }, false, false},
		"deleted elsewhere":        {func(c *tracked) { c.acquire(a); c.all.MarkDeleted(a.Key) }, false, false},
		"another's lock released":  {func(c *tracked) { c.release(a) }, false, false},
		"a cycle after a lost one": {func(c *tracked) { c.acquire(a); c.releaseElsewhere(a); c.acquire(b); c.release(b) }, false, true},
		"requested on the backend": {func(c *tracked) { c.Requested(backendA); c.acquire(b); c.release(b) }, false, false},
		"released on the backend":  {func(c *tracked) { c.Requested(backendA); c.release(backendA) }, false, true},
		"released after its move":  {func(c *tracked) { c.Requested(backendA); c.release(a) }, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			c := &tracked{all: New()}
			tt.run(c)
			if holds, settled := c.HoldsLock(), c.Settled(); holds != tt.holds || settled != tt.settled {
				t.Errorf("got holds=%v settled=%v, want holds=%v settled=%v", holds, settled, tt.holds, tt.settled)
			}
		})
	}
}

func TestMidCycleAfterAnInnerRelease(t *testing.T) {
	outer, inner, earlier := lockNamed("outer"), lockNamed("inner"), lockNamed("earlier")
	completed := func(c *tracked) { c.acquire(earlier); c.release(earlier) }
	abandoned := func(c *tracked) { completed(c); c.acquire(earlier); time.Sleep(maxCycleTime) }
	expire := func(c *tracked) {
		c.all.Update(outer, func(g *Grant) { g.SetTTL(c.all.Now(), 1) })
		time.Sleep(maxCycleTime / 2)
	}
	nothing := func(*tracked) {}
	for name, tt := range map[string]struct {
		before, after func(c *tracked)
		want          bool
	}{
		"outer lock held":               {completed, nothing, true},
		"outer lock released":           {completed, func(c *tracked) { c.release(outer) }, false},
		"outer lock released elsewhere": {completed, func(c *tracked) { c.releaseElsewhere(outer) }, false},
		"outer lock expired":            {completed, expire, false},
		"outer lock held for long":      {completed, func(*tracked) { time.Sleep(maxCycleTime) }, false},
		"no previous cycle":             {nothing, nothing, false},
		"previous cycle not completed":  {abandoned, nothing, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := &tracked{all: New()}
				tt.before(c)
				c.acquire(outer)
				c.acquire(inner)
				c.release(inner)
				tt.after(c)
				if got := c.MidCycle(); got != tt.want {
					t.Errorf("got %v, want %v", got, tt.want)
				}
			})
		})
	}
}

func TestFullHoldingsKeepTheOldestLockAndDoNotAllocate(t *testing.T) {
	c, outer := &tracked{all: New()}, lockNamed("outer")
	c.acquire(outer)
	inner := lockNamed("inner")
	allocations := testing.AllocsPerRun(10*maxHoldings, func() {
		inner.Token++
		c.acquire(inner)
		c.releaseElsewhere(inner)
	})
	if allocations != 0 {
		t.Errorf("got %v allocations, want none", allocations)
	}
	if !c.HoldsLock() {
		t.Error("the oldest lock was forgotten while it was held")
	}
}
