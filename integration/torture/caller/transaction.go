//go:build linux

package caller

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// interrupted is how many transactions are under way when their proxy is killed.
const interrupted = 32

// counters are three keys in different groups, which only change together.
type counters struct {
	name               string // also the first of their groups, which is a transaction's primary
	keys               []string
	sent, acknowledged atomic.Int64 // transactions
}

func (c *Crew) newCounters(workload string) *counters {
	c.mu.Lock()
	defer c.mu.Unlock()
	name := fmt.Sprintf("%s:%d", workload, len(c.counters))
	set := &counters{name: name, keys: []string{name + ":a", name + ":b", name + ":{" + name + "}"}}
	c.counters = append(c.counters, set)
	return set
}

// increment adds 1 to all counters, and reports whether that was acknowledged.
func (c *caller) increment(proxy int, set *counters) bool {
	set.sent.Add(1)
	known := c.observe(proxy, set, incrementScript, set.acknowledged.Load()+1)
	if known {
		set.acknowledged.Add(1)
	}
	return known
}

// audit reads all counters, and reports whether it got a reply.
func (c *caller) audit(proxy int, set *counters) bool {
	return c.observe(proxy, set, auditScript, set.acknowledged.Load())
}

// observe runs a script that returns the counters, and checks them.
func (c *caller) observe(proxy int, set *counters, script string, least int64) bool {
	key := set.keys[0]
	r := c.do(proxy, key, append([]string{"EVAL", script, "3"}, set.keys...)...)
	if !r.known() {
		return false
	}
	values := strings.Fields(strings.Trim(r.text, "[]"))
	if len(values) != len(set.keys) || len(slices.Compact(values)) != 1 {
		c.crew.Ledger.Violate(key, "a transaction was applied in part: the counters are "+r.text)
	} else if n, most := c.integer(key, values[0]), set.sent.Load(); n < least || n > most {
		c.crew.Ledger.Violate(key, fmt.Sprintf("a transaction was lost or repeated: the counters are %d, want %d to %d", n, least, most))
	}
	c.crew.tally("transaction replies checked")
	return true
}

// runTransactions uses one set of counters through every proxy until the context ends.
func (c *Crew) runTransactions(ctx context.Context) {
	_ = c.auditWith(interrupted) // after an interruption; counters that cannot be read now must be after recovery
	set := c.newCounters(Transactions)
	together(c.newCallers(Transactions, len(c.Proxies)), func(proxy int, client *caller) {
		for ctx.Err() == nil {
			if client.chance(70) {
				client.increment(proxy, set)
			} else {
				client.audit(proxy, set)
			}
			client.sleep(mostPatience, 3*mostPatience)
		}
	})
}

// Interrupt calls kill, which must kill the first proxy, while transactions are at every step
// there. They start less than that proxy's network delay apart. [Crew.Audit] checks what became of them.
func (c *Crew) Interrupt(delay time.Duration, kill func() error) (err error) {
	var started, killer sync.WaitGroup
	var killed atomic.Bool
	started.Add(interrupted)
	killer.Go(func() {
		started.Wait()
		err = kill()
		killed.Store(true)
	})
	together(c.newCallers(Transactions, interrupted), func(i int, client *caller) {
		set := c.newCounters(Transactions)
		time.Sleep(time.Duration(i) * delay / 2)
		client.increment(0, set)
		started.Done()
		for !killed.Load() {
			if !client.increment(0, set) {
				c.tally("transactions interrupted")
				return
			}
		}
	})
	killer.Wait()
	return err
}

// InterruptOne starts one transaction on the first proxy, and calls kill with its primary and its other
// groups. kill must restart that proxy. The counters are then checked through the last proxy.
func (c *Crew) InterruptOne(kill func(primary string, others []string) error) error {
	set, client := c.newCounters(Transactions), c.newCallers(Transactions, 1)[0]
	defer client.close()
	var running sync.WaitGroup
	running.Go(func() { client.increment(0, set) })
	err := kill(set.name, set.keys[:2])
	if running.Wait(); err != nil {
		return err
	}
	if !client.audit(len(c.Proxies)-1, set) {
		c.Ledger.Violate(set.keys[0], "on healthy masters, the counters of an interrupted transaction cannot be read")
	}
	c.tally("scripted faults")
	return nil
}

// Audit checks all counters. It returns an error if some cannot be read. It reads one set at a
// time, because a burst of transactions can exceed the timeout on a busy machine.
func (c *Crew) Audit() error { return c.auditWith(1) }

// auditWith is Audit with n concurrent callers.
func (c *Crew) auditWith(n int) error {
	c.mu.Lock()
	sets := c.counters
	c.mu.Unlock()
	var unread atomic.Int64
	together(c.newCallers("audit", n), func(first int, client *caller) {
		for i := first; i < len(sets); i += n {
			if !client.audit(client.proxy(), sets[i]) {
				unread.Add(1)
			}
		}
	})
	if unread.Load() > 0 {
		return fmt.Errorf("%d sets of counters cannot be read", unread.Load())
	}
	return nil
}

// Persistent returns the keys that may have a long TTL, or none.
func (c *Crew) Persistent() []string {
	keys := slices.DeleteFunc(c.Ledger.Keys(), func(key string) bool {
		return !slices.ContainsFunc([]string{Locks, Mixed, Contention, Large}, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, set := range c.counters {
		keys = append(keys, set.keys...)
	}
	return keys
}
