package keyscan

import (
	"context"
	"errors"
	"redlock-proxy/internal/keyname"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/redlock/masters/internal/task"
	"redlock-proxy/redlock/membership"
	"slices"
	"sync/atomic"
	"time"
)

// source lets read ask one master, until ctx ends. After an error nothing counts that
// was read.
type source func(ctx context.Context, read func(replica.Reader) error) error

// readAll reads all masters concurrently, and returns one error per member index. What was read
// from a master with an error does not count. Once enough masters have answered, the others get
// the same time again, plus readPatience.
func readAll(ctx context.Context, masters []source, enough int, read func(member int, r replica.Reader) error) []error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var (
		began    = time.Now()
		why      = make([]error, len(masters))
		answered atomic.Int32
	)
	task.Goroutines{}.All(len(masters), func(member int) {
		err := masters[member](ctx, func(r replica.Reader) error { return read(member, r) })
		switch {
		case err == nil && int(answered.Add(1)) == enough:
			time.AfterFunc(time.Since(began)+readPatience, cancel)
		case err != nil && ctx.Err() != nil:
			err = errors.New("no answer in time")
		}
		why[member] = err
	})
	return why
}

// readPatience is how long a master may take more than twice the time of the others.
const readPatience = 100 * time.Millisecond

// sources are the masters of a quorum by member index: those that vote, or all.
func (d *Directory) sources(v *membership.Voters, votes bool) (all []source) {
	for _, k := range v.Masters {
		all = append(all, func(ctx context.Context, read func(replica.Reader) error) error {
			if k == membership.Nobody {
				return errors.New(membership.ReasonUnknownMember)
			}
			return d.Members[k].Read(ctx, votes, read)
		})
	}
	return all
}

// errEnough ends the reading of names. It does not indicate a failure.
var errEnough = errors.New("enough names")

// firstNames returns the first n names of a master that match, in alphabetical order and
// each once, and whether there are more. If more than most match, only as many are
// read, because a million names take seconds of CPU time.
func firstNames(r replica.Reader, f replica.KeyFilter, n, most int) (names []string, more bool, err error) {
	taken, size := 0, 0
	cut := func() error {
		slices.Sort(names)
		if names = slices.Compact(names); len(names) > n {
			names, more = names[:n], true
		}
		if size = replica.SizeOf(names); size > maxKeysSize {
			return ErrTooManyKeys
		}
		return nil
	}
	err = r.Names(f, func(page []string) error {
		page = slices.DeleteFunc(page, keyname.IsReceipt)
		names = append(names, page...)
		taken += len(page)
		size += replica.SizeOf(page)
		switch {
		case taken > most:
			more = true
			return errEnough
		case len(names) > 2*n || size > maxKeysSize:
			return cut()
		}
		return nil
	})
	if err == nil || err == errEnough {
		err = cut()
	}
	return names, more, err
}
