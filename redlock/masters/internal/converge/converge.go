// Package converge checks that all masters hold the same locks, and repairs what differs.
//
//   - Reads of several masters are not atomic, so a busy key can differ in every read. The
//     comparison therefore follows the grants and the register value of its first read. A key
//     agrees once each of those grants is on all masters or on none, and every master has that
//     value or a later one.
//   - The caller must know that every write that begins after the comparison reaches all masters.
//   - A placeholder is awaited until the register removes it. If the key has two possible values,
//     or placeholders on a majority, it is disputed: it is reported and not awaited.
//   - An expiring foreign string on a minority is awaited whatever its value, unless it is ignored.
//     Nothing repairs it, and a resync would spread it.
//   - Non-lock keys, promises and freezes are not compared.
//   - Only the usual repairs write, so any number of comparisons may run at once.
package converge

import (
	"context"
	"slices"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keystore"
	"redlock-proxy/redlock/masters/internal/keyscan"
	"redlock-proxy/redlock/masters/internal/nameset"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/redlock/masters/internal/task"
)

const (
	valueBytes = 1 << 10 // of each token are compared
	pageSize   = 1000    // keys that are read again at once
	// maxSuspects bounds the keys that wait for repair, and the disputed keys that are reported.
	maxSuspects = 10_000

	// After quickReads, the remaining keys are read only once per slowPause.
	quickReads = 10
	slowPause  = time.Second

	// A larger burst of register repairs would delay locks.
	groupsAtOnce = 32
	groupsPause  = 10 * time.Millisecond
)

// Job is one comparison. What it reads counts only if the caller vouches for the masters afterwards.
type Job struct {
	Masters   []replica.Scanner // every member
	Directory *keyscan.Directory
	Store     *keystore.Store
	Tasks     task.Scheduler
	Clock     redlock.Clock
	RoundsEnd func() time.Duration
	Foreign   func(key []byte) bool // see [redlock.Config.Foreign]
	Ignored   func(key []byte) bool // foreign keys that are not awaited
	// Progress is called after each page. An error ends the comparison.
	Progress func(Progress) error
}

// Progress is how far a comparison has come.
type Progress struct {
	Read    int64  // keys so far
	Waiting int    // keys whose repair it waits for at present
	Example string // one of them

	Stranded []string // those of them that are foreign
	Holder   int      // a master that has the first of these
}

func (p *Progress) awaits(suspects []suspect) {
	p.Waiting = len(suspects)
	p.Example = suspects[0].name
	p.Stranded = nil
	for _, s := range suspects {
		if !s.stranded {
			continue
		}
		if p.Stranded = append(p.Stranded, s.name); len(p.Stranded) == 1 {
			p.Holder = s.holder
		}
	}
}

type comparison struct {
	Job
	progress Progress
	disputed []string
	// trusted is the Clock time at which the probation of the last repaired copy has ended.
	trusted time.Duration
}

// All returns once every key has agreed or is disputed, and repaired copies count in full. It returns the disputed keys, sorted.
func All(ctx context.Context, j Job) (disputed []string, err error) {
	c := &comparison{Job: j}
	seen := nameset.New()
	defer seen.Close()
	var suspects []suspect
	for _, m := range c.Masters {
		err := m.Names(replica.KeyFilter{}, func(page []string) (err error) {
			page = seen.Filter(page)
			c.progress.Read += int64(len(page))
			if suspects, err = c.appendSuspects(suspects, page); err != nil || len(suspects) < maxSuspects {
				return err
			}
			err, suspects = c.await(ctx, suspects), nil
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	if err := c.await(ctx, suspects); err != nil {
		return nil, err
	}
	if err := c.Tasks.Sleep(ctx, c.trusted-c.Clock.Now()); err != nil {
		return nil, err
	}
	return Keys(ctx, j, c.disputed) // the repair of a group may have ended a dispute
}

// Keys is [All] for some keys.
func Keys(ctx context.Context, j Job, keys []string) (disputed []string, err error) {
	c := &comparison{Job: j}
	var suspects []suspect
	for page := range slices.Chunk(keys, pageSize) {
		if suspects, err = c.appendSuspects(suspects, page); err != nil {
			return nil, err
		}
	}
	err = c.await(ctx, suspects)
	return c.disputed, err
}

// appendSuspects reads keys for the first time, and appends those that do not agree.
func (c *comparison) appendSuspects(suspects []suspect, names []string) ([]suspect, error) {
	keys, err := c.read(names)
	if err != nil {
		return nil, err
	}
	for _, k := range keys {
		if s := k.suspect(); !c.agrees(k, s) {
			suspects = append(suspects, s.clone())
		}
	}
	return suspects, c.Progress(c.progress)
}

// agrees reports whether a key need not be awaited.
func (c *comparison) agrees(k key, s suspect) bool {
	if k.origin == replica.Stranded {
		return c.Ignored([]byte(k.name))
	}
	return k.origin == replica.Data || k.agrees(s)
}

// await repairs keys and reads them again, until each agrees or is disputed.
func (c *comparison) await(ctx context.Context, suspects []suspect) error {
	for reads := 0; len(suspects) > 0; reads++ {
		pause := c.RoundsEnd()
		if reads >= quickReads {
			pause = max(pause, slowPause)
		}
		if err := c.Tasks.Sleep(ctx, pause); err != nil {
			return err
		}
		var left []suspect
		for page := range slices.Chunk(suspects, pageSize) {
			differing, err := c.recheck(ctx, page)
			if err != nil {
				return err
			}
			left = append(left, differing...)
		}
		if suspects = left; len(left) > 0 {
			c.progress.awaits(left)
		} else if reads > 0 {
			c.trusted = c.Clock.Now() + c.Directory.Quorum.Probation()
		}
	}
	c.progress = Progress{Read: c.progress.Read}
	return nil
}

// recheck returns the keys that still differ, and starts their repair.
func (c *comparison) recheck(ctx context.Context, suspects []suspect) (left []suspect, err error) {
	names := make([]string, len(suspects))
	for i := range suspects {
		names[i] = suspects[i].name
	}
	keys, err := c.read(names)
	if err != nil {
		return nil, err
	}
	disputed, err := c.disputes(keys)
	if err != nil {
		return nil, err
	}
	groups := 0
	for i, k := range keys {
		if disputed[i] {
			c.report(k.name)
			continue
		}
		if c.agrees(k, suspects[i]) {
			continue
		}
		suspects[i].stranded, suspects[i].holder = k.origin == replica.Stranded, k.strandedOn()
		if left = append(left, suspects[i]); !suspects[i].stranded && c.repair(k, suspects[i]) {
			groups++
		}
		if groups == groupsAtOnce {
			if groups, err = 0, c.Tasks.Sleep(ctx, groupsPause); err != nil {
				return nil, err
			}
		}
	}
	return left, c.Progress(c.progress)
}

func (c *comparison) report(name string) {
	if i, found := slices.BinarySearch(c.disputed, name); !found && len(c.disputed) < maxSuspects {
		c.disputed = slices.Insert(c.disputed, i, name)
	}
}

// repair starts the repairs that a key needs, and reports whether one is a register round.
func (c *comparison) repair(k key, s suspect) (round bool) {
	name := []byte(k.name)
	switch {
	case k.locksAgree(s):
	case k.hasRecord():
		c.Store.TidySoon(name)
	default:
		c.Directory.Quorum.Heal(name)
	}
	if round = !k.valuesAgree(s); round {
		c.Directory.Register.Heal(name)
	}
	return round
}

// disputes reports for each key whether it is disputed.
func (c *comparison) disputes(keys []key) ([]bool, error) {
	var groups keyscan.ByGroup
	for i, k := range keys {
		if k.placeholders() > 0 {
			groups.Add(k.name, i)
		}
	}
	disputed := make([]bool, len(keys))
	return disputed, c.Directory.VisitGroups(c.Masters[0], &groups, replica.WholeValue, func(i int, group *keystore.Contents) {
		disputed[i] = keys[i].isDisputed(group)
	})
}

// read reads keys from one master after the other, so that the others keep answering locks promptly.
func (c *comparison) read(names []string) ([]key, error) {
	n, began := len(c.Masters), c.Clock.Now()
	copies := make([]replica.Copy, n*len(names))
	for next, m := range c.Masters {
		err := m.Copies(names, valueBytes, func(batch []replica.Copy) {
			for i := range batch {
				copies[next] = batch[i]
				next += n
			}
		})
		if err != nil {
			return nil, err
		}
	}
	tolerance := (c.RoundsEnd() + c.Clock.Now() - began).Milliseconds()
	keys := make([]key, len(names))
	for i, name := range names {
		row := copies[i*n : (i+1)*n]
		keys[i] = key{name, row, tolerance, replica.OriginOf(name, row, c.Foreign)}
	}
	return keys, nil
}
