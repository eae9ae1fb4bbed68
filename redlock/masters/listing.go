package masters

import (
	"context"
	"errors"
	"fmt"
	"time"

	"redlock-proxy/redlock/masters/internal/keyscan"
	"redlock-proxy/redlock/masters/internal/replica"
)

// errListing is returned when Cluster.listing has no room for another caller.
var errListing = errors.New("other clients are listing keys; try again")

// listingWait outlasts a burst of short listings. Without a limit, clients that give up on long
// ones and reconnect would pile up.
const listingWait = time.Minute

// errPattern refuses a pattern before a master is asked.
var errPattern = fmt.Errorf("%w: the pattern exceeds %d bytes", keyscan.ErrTooManyKeys, keyscan.MaxPattern)

// Keys lists the clients' keys in a database, sorted: the plain locks that a quorum of
// masters holds, with whatever value, and the keys in groups.
//
// A master that takes more than twice as long to connect as a quorum is left out. A lock
// that a quorum may hold, because masters that were not read could have it, is listed too:
// a list without it would call a lock free that may be held. An error other than
// [ErrTooManyKeys] says that fewer than a quorum were read.
func (c *Cluster) Keys(ctx context.Context, db int, f KeyFilter) (keys []string, err error) {
	err = c.listIn(ctx, c.listing, db, f, func(ctx context.Context, d *keyscan.Directory) (err error) {
		keys, err = d.List(ctx, f)
		return err
	})
	return keys, err
}

// Scan returns some of the keys that [Cluster.Keys] would list, with the guarantees of
// Redis's SCAN: start and end at cursor 0; a key that exists throughout is returned, perhaps
// more than once; a page may be empty. Any proxy on the same masters accepts the cursor.
func (c *Cluster) Scan(ctx context.Context, db int, from uint64, f KeyFilter) (keys []string, next uint64, err error) {
	err = c.listIn(ctx, c.scanning, db, f, func(ctx context.Context, d *keyscan.Directory) (err error) {
		keys, next, err = d.ScanFrom(ctx, from, f)
		return err
	})
	return keys, next, err
}

// Count returns for how many keys of a database counts is true. It needs time in proportion
// to the number of keys, and memory only for those on which the masters differ. If a master
// fails, it starts over.
func (c *Cluster) Count(ctx context.Context, db int, counts func(key string) bool) (n int64, err error) {
	err = c.listIn(ctx, c.listing, db, KeyFilter{}, func(ctx context.Context, d *keyscan.Directory) (err error) {
		n, err = d.Count(ctx, counts)
		return err
	})
	return n, err
}

// RandomKey returns a random key of a database for which visible is true, if there is one. It
// reads every name, but usually few values.
func (c *Cluster) RandomKey(ctx context.Context, db int, visible func(key string) bool) (key string, found bool, err error) {
	err = c.listIn(ctx, c.listing, db, KeyFilter{}, func(ctx context.Context, d *keyscan.Directory) (err error) {
		key, found, err = d.Random(ctx, visible)
		return err
	})
	return key, found, err
}

// listIn calls read for a database, when there is room for another list.
func (c *Cluster) listIn(ctx context.Context, room chan struct{}, db int, f KeyFilter, read func(context.Context, *keyscan.Directory) error) error {
	if len(f.Pattern) > keyscan.MaxPattern {
		return errPattern
	}
	d, err := c.database(db)
	if err != nil {
		return err
	}
	select {
	case room <- struct{}{}:
		defer func() { <-room }()
	case <-time.After(listingWait):
		return errListing
	case <-ctx.Done():
		return errListing
	}
	const trips = 30 // of a short listing
	dir := d.directory()
	ctx, cancel := dir.UntilStalled(ctx, func() time.Duration { return trips * d.perTrip() })
	defer cancel()
	return read(ctx, dir)
}

func (d *database) directory() *keyscan.Directory {
	dir := &keyscan.Directory{Quorum: d.quorum, Register: d.register}
	for _, m := range d.masters {
		dir.Members = append(dir.Members, m)
	}
	return dir
}

// Survey reads what the masters hold in a database: the first limit keys that
// match, at most [SurveyLimit], or the first of some if there are very many;
// those of the proxies are left out. mark tells values apart, which themselves are not
// kept; it is called from several goroutines.
//
// The masters are read one moment after the other, so a lock that changes hands
// meanwhile may be shown with fewer copies than it had at any time. A master that
// takes more than twice as long as a quorum is left out. Masters that do not vote
// are not read, unless there is no quorum of those that do. The error says that
// none was read, or that the filter is too long.
func (c *Cluster) Survey(ctx context.Context, db int, f KeyFilter, limit int, mark func(value []byte) uint64) (result Survey, err error) {
	err = c.listIn(ctx, c.listing, db, f, func(ctx context.Context, d *keyscan.Directory) (err error) {
		result, err = d.Survey(ctx, f, limit, mark)
		return err
	})
	return result, err
}

// Types of the listing methods of [Cluster].
type (
	KeyFilter    = replica.KeyFilter
	Survey       = keyscan.Survey
	SurveyedLock = keyscan.SurveyedLock
)

// The agreements, and the largest number of locks that one survey shows.
const (
	Majority    = keyscan.Majority
	Undecided   = keyscan.Undecided
	Minority    = keyscan.Minority
	SurveyLimit = keyscan.SurveyLimit
)

// ErrTooManyKeys is wrapped by the error of [Cluster.Keys] if the list is too long.
var ErrTooManyKeys = keyscan.ErrTooManyKeys
