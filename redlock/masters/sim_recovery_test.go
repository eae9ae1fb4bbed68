package masters

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/dial"
	"redlock-proxy/redlock/internal/rules"
)

// connectRecovery makes the proxy's recovery code run in virtual time on the simulated masters.
func (p *simProxy) connectRecovery() {
	skip := &p.s.cfg.skip
	p.reconciler.tasks, p.reconciler.apply = p, p.apply
	p.reconciler.off = rules.Recovery{Rounds: skip.rounds, Sources: skip.peers, Voting: skip.peerVotes, Disputed: skip.disputed, Orphans: skip.lacks, Outwait: skip.outwait}
	for _, l := range p.links {
		l.u.simulated = func(to peer) masterIO { return &simIO{to, l} }
	}
}

// scrub starts the scrubber of one proxy. It does not run during the faults, because its
// lease would make every delayed restart outlast the schedule.
func (s *sim) scrub() {
	i := slices.IndexFunc(s.proxies, func(p *simProxy) bool { return !p.dead })
	if i < 0 || s.cfg.skip.scrub {
		return
	}
	p := s.proxies[i]
	d := &database{quorum: p.quorum, register: p.register, keys: p.keys, reconciler: p.reconciler}
	p.start(func() { d.scrub(simContext, simQuorum) })
}

// simIO is the masterIO of a simulated master.
type simIO struct {
	peer
	l *simLink
}

// do runs a command on the master and suspends the calling task until the reply arrives.
func (c *simIO) do(ctx context.Context, command func(m *simMaster)) (err error) {
	if ctx.Err() != nil || !c.steady() {
		return cmp.Or(ctx.Err(), dial.ErrLost)
	}
	tasks := &c.l.s.tasks
	t := tasks.running
	c.l.ask(func() { command(c.l.master) }, func() { tasks.resume(t) }, func() {
		err = dial.ErrLost
		c.l.proxy.resumeAfter(0, t)
	})
	t.suspend()
	return err
}

// doIf is do for a script that first checks the membership record.
func (c *simIO) doIf(ctx context.Context, record string, command func(m *simMaster)) error {
	var refused error
	err := c.do(ctx, func(m *simMaster) {
		if string(m.record()) != record {
			refused = errAdmitted
			return
		}
		command(m)
	})
	return cmp.Or(err, refused)
}

func (c *simIO) open(ctx context.Context) (scanner, error) {
	return &simScanner{simIO: c, ctx: ctx}, nil
}

func (c *simIO) vouch() error {
	sent, end := c.l.proxy.Now(), suffix{}
	if err := c.do(simContext, func(m *simMaster) { end = m.suffix() }); err != nil {
		return err
	}
	if skip := &c.l.s.cfg.skip; skip.record || skip.peerVotes || skip.confirm {
		return nil
	}
	return c.vouchBy(sent, end)
}

func (c *simIO) size(ctx context.Context) (n int64, err error) {
	err = c.do(ctx, func(m *simMaster) { n = int64(len(m.store.entries)) })
	return n, err
}

func (c *simIO) setMarker(ctx context.Context, key string, ttl int64) error {
	return c.do(ctx, func(m *simMaster) {
		m.s.note("m%d is marked by p%d", m.index, c.l.proxy.slot)
		m.set(key, nil, ttl)
	})
}

func (c *simIO) extendMarker(ctx context.Context, key string, ttl int64) (exists bool, err error) {
	c.l.master.settle() // a delayed restart is in progress
	err = c.do(ctx, func(m *simMaster) {
		if _, _, exists = m.get(key); exists {
			m.set(key, nil, ttl)
		}
	})
	return exists, err
}

func (c *simIO) readHorizon() error {
	sent, ttl, end := c.l.proxy.Now(), int64(0), suffix{}
	err := c.do(simContext, func(m *simMaster) { ttl, end = m.horizonTTL(), m.suffix() })
	if err == nil {
		c.u.heard(c.conn, ttl, sent, end)
	}
	return err
}

func (c *simIO) raiseHorizon(ctx context.Context, ttl int64) error {
	return c.do(ctx, func(m *simMaster) {
		if !m.s.cfg.skip.horizon {
			m.raiseHorizon(ttl)
		}
	})
}

func (c *simIO) fenceFloor(ctx context.Context) (floor int64, err error) {
	err = c.do(ctx, func(m *simMaster) { floor = m.fenceFloor() })
	return floor, err
}

func (c *simIO) setFenceFloor(ctx context.Context, floor int64) error {
	return c.do(ctx, func(m *simMaster) {
		if !m.s.cfg.skip.fenceFloor {
			m.set(fenceKeys(simQuorum, nil)[2], fmt.Append(nil, floor), 0)
		}
	})
}

func (c *simIO) store(ctx context.Context, mode copyMode, keys []found) (conflicts []string, err error) {
	keys, sent := slices.Clone(keys), c.l.proxy.Now().Microseconds()
	script := func(m *simMaster) {
		m.changed = m.s.now
		if slices.ContainsFunc(m.links, func(l *simLink) bool { return l != c.l && l.u.restoring.Load() }) {
			m.s.count.together++
		}
		for _, f := range keys {
			if f.record != nil {
				relative := *f.record
				relative.Born -= sent
				f.record = &relative
			}
			m.s.note("m%d p%d copies %s: %q ttl %d, mode %q", m.index, c.l.proxy.slot, f.key, f.value, f.ttl, mode)
			if !m.give(f.key, &f, mode == overwrite || mode == fillEmpty && f.record != nil) {
				conflicts = append(conflicts, f.key)
			} else if c.l.proxy.legacy() {
				m.setTag(f.key, tag{})
			}
		}
	}
	if mode == keepExisting {
		err = c.do(ctx, script)
	} else {
		err = c.doIf(ctx, "", script)
	}
	return conflicts, err
}

func (c *simIO) dropLocks(ctx context.Context, locks []found) error {
	return c.doIf(ctx, "", func(m *simMaster) {
		for _, f := range locks {
			if held := c.copyAt(m, f.key, wholeValue); f.matches(&held) {
				m.s.note("m%d p%d drops %s: %q", m.index, c.l.proxy.slot, f.key, f.value)
				m.dropCopy(f.key)
				m.s.count.dropped++
			}
		}
	})
}

func (c *simIO) dropValues(ctx context.Context, record string, values []found) error {
	return c.doIf(ctx, record, func(m *simMaster) {
		for _, f := range values {
			m.forgetValue(f.key, f.record.Accepted)
		}
	})
}

// copyAt is read.lua for one key.
func (c *simIO) copyAt(m *simMaster, key string, bytes int) copied {
	value, ttl, exists := m.get(key)
	if !exists {
		return copied{key: key}
	}
	if r := m.recordAt(key); r != nil {
		r.Value, r.Held = r.Value[:min(len(r.Value), bytes)], 0
		held := storeReader{m.store, m.wall()}.copyAt(key, bytes)
		held.record = r
		return held
	}
	return copied{key: key, kind: redlock.Text, value: string(value[:min(len(value), bytes)]), ttl: ttl, tag: c.l.proxy.readTag(m, key)}
}

// simPage is the size of a page of names and of a batch. Schedules have few keys.
const simPage = 2

// simScanner is the scanner of a simulated master. It shares the link with the rounds.
type simScanner struct {
	*simIO
	ctx    context.Context
	cursor simCursor // of nextPage
}

// simCursor is the position of a SCAN.
type simCursor struct {
	last string
	done bool
}

func (c *simScanner) names(f KeyFilter, take func(page []string) error) error {
	for cursor := new(simCursor); !cursor.done; {
		page, err := c.page(f, cursor)
		if err != nil {
			return err
		}
		if err := take(page); err != nil {
			return err
		}
	}
	return nil
}

func (c *simScanner) nextPage() ([]string, bool, error) {
	page, err := c.page(KeyFilter{}, &c.cursor)
	return page, !c.cursor.done, err
}

func (c *simScanner) page(f KeyFilter, cursor *simCursor) (page []string, err error) {
	err = c.do(c.ctx, func(m *simMaster) {
		rest := slices.DeleteFunc(m.names(), func(name string) bool {
			return cursor.done || name <= cursor.last || f.Type == typeHash && m.recordAt(name) == nil
		})
		page = rest[:min(len(rest), simPage)]
		if cursor.done = len(page) == len(rest); !cursor.done {
			cursor.last = page[simPage-1]
		}
	})
	return page, err
}

func (c *simScanner) batch(keys []string, bytes int) (batch []copied, err error) {
	err = c.do(c.ctx, func(m *simMaster) {
		for _, key := range keys[:min(len(keys), simPage)] {
			held := c.copyAt(m, key, bytes)
			if batch = append(batch, held); m.s.cfg.verbose {
				m.s.note("m%d p%d reads %s: %q ttl %d", m.index, c.l.proxy.slot, key, held.value, held.ttl)
			}
		}
	})
	return batch, err
}

func (c *simScanner) copies(keys []string, bytes int, take func(batch []copied)) error {
	return readBatches(c, keys, bytes, take)
}

func (c *simScanner) changed(locks []found) (changed []found, err error) {
	if len(locks) == 0 || c.l.s.cfg.skip.lacks {
		return locks, nil
	}
	err = c.do(c.ctx, func(m *simMaster) {
		changed = slices.DeleteFunc(locks, func(f found) bool {
			held := c.copyAt(m, f.key, wholeValue)
			return f.matches(&held)
		})
	})
	return changed, err
}

func (*simScanner) numbers([]copied) ([]int64, error) { return nil, errors.ErrUnsupported }

func (*simScanner) close() {}
