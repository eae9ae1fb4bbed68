package masters

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"redlock-proxy/redlock/glob"
	"redlock-proxy/redlock/membership"
)

// Lock clients list keys now and then: KEYS or SCAN of their own prefix, DBSIZE.

// Bounds of [Cluster.Keys].
const (
	maxKeysListed = 100_000
	maxKeysSize   = 16 << 20 // bytes
	maxPattern    = 1024     // bytes: matching takes up to length × key length, of a master's only thread
	listTimeout   = 5 * time.Second
	listsAtOnce   = 2 // of one proxy: a list takes up to twice maxKeysSize for each master
)

// scanPages is how many pages one call of [Cluster.Scan] reads at most.
const scanPages = 16

// errListing answers those for whom there was no room in Cluster.listing.
var errListing = errors.New("other clients are listing keys; try again")

// KeyFilter says which keys are asked for.
type KeyFilter struct {
	Pattern []byte // as in KEYS; nil: any
	Type    string // as in SCAN … TYPE; empty: any
}

// ErrTooManyKeys is wrapped by the error of [Cluster.Keys] if the list is too
// long to be made.
var ErrTooManyKeys = fmt.Errorf("more than %d keys or %d MiB of names match; use a narrower pattern, or SCAN", maxKeysListed, maxKeysSize>>20)

// errPattern refuses a pattern before a master is asked.
var errPattern = fmt.Errorf("%w: the pattern exceeds %d bytes", ErrTooManyKeys, maxPattern)

// Keys lists the clients' keys in a database, sorted: the plain locks that a quorum of
// masters holds, with whatever value, and the keys in groups.
//
// A master that takes more than twice as long to connect as a quorum is left out. A lock
// that a quorum may hold, because masters that were not read could have it, is listed too:
// a list without it would call a lock free that may be held. An error that is no
// [ErrTooManyKeys] says that fewer than a quorum were read.
func (c *Cluster) Keys(ctx context.Context, db int, f KeyFilter) ([]string, error) {
	var keys keyList
	err := c.scan(ctx, c.listing, db, f, cursor{}, func(s *scan) error {
		keys = keyList{}
		return s.all(s.skipIdentical, keys.add)
	})
	if err != nil {
		return nil, err
	}
	return keys.sorted(), nil
}

// Scan returns some of the keys that [Cluster.Keys] would list, with the guarantees of
// Redis's SCAN: start and end at cursor 0; a key that exists throughout is returned, perhaps
// more than once; a page may be empty. Any proxy on the same masters accepts the cursor.
func (c *Cluster) Scan(ctx context.Context, db int, from uint64, f KeyFilter) (keys []string, next uint64, err error) {
	err = c.scan(ctx, c.scanning, db, f, parseCursor(from), func(s *scan) (err error) {
		for count := readNames; ; count /= 4 { // large groups need smaller pages
			var page keyList
			at := s.resume(parseCursor(from))
			for n := 0; n < scanPages && err == nil && !at.done() && len(page.keys) < readNames/2; n++ {
				at, err = s.page(at, max(count, 1), s.skipIdentical, page.add)
			}
			if !errors.Is(err, ErrTooManyKeys) || count == 0 {
				keys, next = page.sorted(), at.number()
				return err
			}
			err = nil
		}
	})
	if err != nil {
		return nil, 0, err
	}
	return keys, next, nil
}

// Count returns for how many keys of a database counts is true. It needs time in proportion
// to the number of keys, and bounded memory. If a master fails, it starts over.
func (c *Cluster) Count(ctx context.Context, db int, counts func(key string) bool) (n int64, err error) {
	err = c.scan(ctx, c.listing, db, KeyFilter{}, cursor{}, func(s *scan) error {
		n, s.counts = 0, true
		return s.all(s.skipPresent, func(key string) error {
			if counts(key) {
				n++
			}
			return nil
		})
	})
	return n, err
}

// keyList collects distinct keys up to the size of one reply.
type keyList struct {
	keys map[string]bool
	size int
}

func (l *keyList) add(key string) error {
	if l.keys == nil {
		l.keys = map[string]bool{}
	}
	if !l.keys[key] {
		l.keys[strings.Clone(key)] = true // or it would pin the master's whole reply
		l.size += len(key)
	}
	if len(l.keys) > maxKeysListed || l.size > maxKeysSize {
		return ErrTooManyKeys
	}
	return nil
}

func (l *keyList) sorted() []string { return slices.Sorted(maps.Keys(l.keys)) }

// scan is [database.withScan] when there is room. Only the wait for room has a timeout.
func (c *Cluster) scan(ctx context.Context, room chan struct{}, db int, f KeyFilter, from cursor, read func(*scan) error) error {
	return c.listIn(ctx, room, db, f, func(_ context.Context, d *database) error { return d.withScan(ctx, f, from, read) })
}

// list calls read for a database, when there is room for another list.
func (c *Cluster) list(ctx context.Context, db int, f KeyFilter, read func(context.Context, *database) error) error {
	return c.listIn(ctx, c.listing, db, f, read)
}

func (c *Cluster) listIn(ctx context.Context, room chan struct{}, db int, f KeyFilter, read func(context.Context, *database) error) error {
	if len(f.Pattern) > maxPattern {
		return errPattern
	}
	d, err := c.database(db)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	select {
	case room <- struct{}{}:
		defer func() { <-room }()
		return read(ctx, d)
	case <-ctx.Done():
		return errListing
	}
}

// missing names the masters that were not read, and why.
func missing(v *membership.Voters, why []error) (all []string) {
	for place, err := range why {
		if err != nil {
			all = append(all, v.Names[place]+": "+err.Error())
		}
	}
	return all
}

// errEnough ends the reading of names. It is no fault.
var errEnough = errors.New("enough names")

// firstNames returns the first n names of a master that match, in alphabetical order and
// each once, and whether there are more. If more than most match, only as many are
// looked at: reading all of a million takes seconds of a processor.
func firstNames(r reader, f KeyFilter, n, most int) (names []string, more bool, err error) {
	taken, size := 0, 0
	cut := func() error {
		slices.Sort(names)
		if names = slices.Compact(names); len(names) > n {
			names, more = names[:n], true
		}
		if size = sizeOf(names); size > maxKeysSize {
			return ErrTooManyKeys
		}
		return nil
	}
	err = r.names(f, func(page []string) error {
		names, taken, size = append(names, page...), taken+len(page), size+sizeOf(page)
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

// sizeOf is the number of bytes of some keys.
func sizeOf(keys []string) (n int) {
	for _, key := range keys {
		n += len(key)
	}
	return n
}

// accepts reports whether a key of a type is asked for.
func (f *KeyFilter) accepts(key, typ string) bool {
	return (f.Pattern == nil || string(f.Pattern) == "*" || glob.Match(string(f.Pattern), key)) && (f.Type == "" || strings.EqualFold(f.Type, typ))
}

// matches reports whether an embedded master lists a string at this key.
func (f *KeyFilter) matches(key string) bool { return f.accepts(key, typeString) }
