//go:build linux

package main

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/torture/caller"
	"redlock-proxy/integration/torture/stage"
)

// runScripted injects the faults that random ones rarely time well enough to test anything.
func (t *trial) runScripted() error {
	scripts := []func() error{t.grantLate, t.releaseOnMinority, t.stepUnderBareMajority,
		t.readFromMinority, t.extendOnSlowMajority, t.flushUnderBareMajority, t.restartUnderBareMajority}
	if t.anyLoss {
		scripts = []func() error{t.flushAll}
	}
	for _, script := range scripts {
		if err := script(); err != nil || len(t.ledger.Violations()) > 0 {
			return err
		}
		if err := harness.Eventually(votesWithin, t.allVote); err != nil {
			return err
		}
	}
	return nil
}

func setDelay(networks []*harness.Relay, d time.Duration) {
	for _, network := range networks {
		network.Delay(d)
	}
}

func (t *trial) releaseOnMinority() error {
	t.event("a release reaches only one master")
	lossy := t.stage.Proxies[0].Networks[1:]
	t.crew.ReleaseAndRead("scripted:release", func() {
		time.Sleep(t.slack()) // the acquire reaches the last master
		disconnect(lossy)
	})
	reconnect(lossy)
	return nil
}

func disconnect(networks []*harness.Relay) {
	for _, network := range networks {
		network.LoseRequests(true)
	}
}

func reconnect(networks []*harness.Relay) {
	for _, network := range networks {
		network.LoseRequests(false)
		network.Cut()
	}
}

func (t *trial) readFromMinority() error {
	t.event("a holder's read reaches only one master")
	lossy := t.stage.Proxies[0].Networks[1:]
	defer reconnect(lossy)
	t.crew.HoldAndUse("scripted:read", func() { disconnect(lossy) })
	return nil
}

func (t *trial) extendOnSlowMajority() error {
	t.event("a master without the lock answers its holder first")
	slow, full := t.stage.Proxies[0].Networks[:t.masters/2+1], t.stage.Masters[t.masters/2+1:]
	defer setDelay(slow, 0)
	err := setMaxMemory(full, "1")
	t.crew.HoldAndUse("scripted:extend", func() { setDelay(slow, t.timeout()/10) })
	return errors.Join(err, setMaxMemory(full, "0"))
}

func (t *trial) flushUnderBareMajority() error {
	t.event("a master of a lock's bare majority is flushed")
	return t.loseUnderBareMajority("scripted:emptied", flush)
}

func (t *trial) restartUnderBareMajority() error {
	t.event("a master of a lock's bare majority restarts empty")
	return t.loseUnderBareMajority("scripted:restarted", func(m *stage.Master) error {
		m.Server().Kill()
		return errors.Join(m.Server().Wipe(), m.Server().Start())
	})
}

// loseUnderBareMajority keeps the holder's proxy from the other masters, so that it cannot repair the lock.
func (t *trial) loseUnderBareMajority(key string, lose func(*stage.Master) error) (err error) {
	victim, lossy := t.stage.Masters[0], t.stage.Proxies[0].Networks[t.masters/2+1:]
	since, _ := victim.Admission()
	disconnect(lossy)
	t.crew.Contest(key, caller.LongestTTL, func() { err = lose(victim) })
	reconnect(lossy)
	t.check("votes", votesWithin, func() error { return victim.Readmitted(since) })
	return err
}

func (t *trial) grantLate() error {
	t.event("a grant arrives late")
	slow := t.stage.Proxies[0].Networks
	setDelay(slow, t.timeout()/4)
	t.crew.Contest("scripted:late", time.Second, func() { setDelay(slow, 0) })
	return nil
}

func (t *trial) stepUnderBareMajority() error {
	t.event("a clock steps past the expiry of a lock with a bare majority")
	stepped, full := t.stage.Masters[0], t.stage.Masters[t.masters/2+1:]
	since, _ := stepped.Admission()
	err := setMaxMemory(full, "1")
	t.crew.Contest("scripted:step", time.Second, func() {
		stepped.Server().Clock.Step(3 * time.Second)
		err = errors.Join(err, setMaxMemory(full, "0"))
	})
	t.check("votes", votesWithin, func() error { return stepped.Readmitted(since) })
	return err
}

// killAfterCommit leaves a committed transaction for another proxy to complete. The proxy's next
// writes need a round trip to reach the masters, so its links can be cut before they arrive.
func (t *trial) killAfterCommit() error {
	t.event("proxy 1 is killed between a transaction's commit and its writes")
	proxy := t.stage.Proxies[0]
	setDelay(proxy.Networks, t.timeout()/5)
	return t.crew.InterruptOne(func(primary string, others []string) error {
		if err := harness.Eventually(votesWithin, func() error {
			if !t.stage.StoresCommit(primary) {
				return fmt.Errorf("%s has no commit record", primary)
			}
			return nil
		}); err != nil {
			return err
		}
		disconnect(proxy.Networks)
		for _, network := range proxy.Networks {
			network.Cut()
		}
		var missed error
		err := proxy.Restart(func() {
			if !slices.ContainsFunc(others, t.stage.StoresIntent) {
				missed = errors.New("the transaction was complete before its proxy was killed")
			}
			setDelay(proxy.Networks, 0)
			reconnect(proxy.Networks)
		})
		return errors.Join(missed, err, proxy.Process().WaitReady(votesWithin))
	})
}

// flushAll uses a TTL that outlasts the wait for old rounds, so only the watermark protects the lock.
func (t *trial) flushAll() (err error) {
	t.event("all masters lose a held lock")
	t.crew.Contest("scripted:flush", 2*time.Second+4*t.timeout(), func() {
		for _, m := range t.stage.Masters {
			err = errors.Join(err, flush(m))
		}
	})
	return err
}

func flush(m *stage.Master) error {
	if reply, err := harness.Do(m.Server().Addr(), "FLUSHALL"); reply != "+OK" {
		return errors.Join(fmt.Errorf("FLUSHALL on master %d answered %q", m.Place+1, reply), err)
	}
	return nil
}

func setMaxMemory(masters []*stage.Master, bytes string) error {
	for _, m := range masters {
		if reply, err := harness.Do(m.Server().Addr(), "CONFIG", "SET", "maxmemory", bytes); reply != "+OK" {
			return errors.Join(fmt.Errorf("CONFIG SET on master %d answered %q", m.Place+1, reply), err)
		}
	}
	return nil
}
