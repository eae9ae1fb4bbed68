package carry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"redlock-proxy/proxy/data"
)

const (
	maxPasses  = 5
	batchTries = 3
)

// Order is a REDLOCK MOVE.
type Order struct {
	Routings []data.Routing // of all proxies
	Progress func(text string)
}

// Sweep carries the keys that no command has fetched. It returns nil only after a pass that
// found none. It skips a stuck key, and reports it when the others have moved.
func (t *Transfer) Sweep(order Order) error {
	for range maxPasses {
		switch o := t.pass(order); {
		case o.err != nil:
			return cmp.Or(context.Cause(t.ctx), fmt.Errorf("carrying stopped: %w. Repeat this command to continue", o.err))
		case len(o.stuck) > 0:
			return fmt.Errorf("all keys but %d have moved: %w. %s", len(o.stuck), o.stuck[0], t.remedy(o.stuck[0]))
		case o.moved == 0:
			return nil
		}
	}
	return errors.New("new lock keys keep appearing on the old side. Make every client use the proxies, then repeat this command")
}

func (t *Transfer) pass(order Order) (all outcome) {
	databases, err := t.databases()
	if err != nil {
		return outcome{err: err}
	}
	for _, db := range databases {
		order.Progress(fmt.Sprintf("listing the remaining keys of database %d", db))
		keys, unrouted, err := t.remaining(db, routed(order.Routings))
		if err != nil {
			return outcome{err: err}
		}
		if unrouted != "" {
			all.stuck = append(all.stuck, &StuckError{db, unrouted, isUnrouted})
		}
		done := 0
		for batch := range slices.Chunk(keys, batchSize) {
			order.Progress(fmt.Sprintf("carried %d of %d keys of database %d", done, len(keys), db))
			o := t.carryPatiently(db, batch)
			if o.err != nil {
				return o
			}
			all.moved, all.stuck, done = all.moved+o.moved, append(all.stuck, o.stuck...), done+len(batch)
		}
	}
	return all
}

func (t *Transfer) carryPatiently(db int, keys []string) (o outcome) {
	moved := 0
	for range batchTries {
		o = t.carry(db, keys)
		if moved += o.moved; o.err == nil {
			break
		}
	}
	o.moved = moved
	return o
}

const isUnrouted = "is on the masters, but matches no running proxy's --lock-keys"

// remedy says how to continue without losing a key.
func (t *Transfer) remedy(e *StuckError) string {
	switch {
	case e.Reason == differs:
		return "RENAME the backend's copy, directly on the backend, to a name outside --lock-keys. Then compare the two values, correct the key through a proxy, and repeat this command"
	case e.Reason == isUnrouted:
		return "Start a proxy whose patterns match it, or wait until it is released or expires"
	case t.toMasters && t.phase.Place() == toMasters.Place():
		return "To leave it on the backend, run REDLOCK MOVE DATA, and restart the proxies with the key in --data-keys"
	case t.toMasters:
		return "To leave it on the backend, restart the proxies with the key in --data-keys"
	case In(t.phase):
		return "Run REDLOCK MOVE MASTERS to use it again, and move when it has shrunk or expired"
	}
	return "Wait until it has shrunk or expired"
}
