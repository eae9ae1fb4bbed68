package masters

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/rueidis"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/membership"
	"redlock-proxy/redlock/register/acceptor"
)

// A master that lost its locks gets them back from its peers. Each rule below
// was found necessary by a model checker; without it a second holder appears
// (docs/architecture.md#membership-and-resync):
//
//  1. First rounds that may have counted the master's old votes must have
//     ended: the largest op timeout in the records, plus drift.
//  2. All keys are read from at least N−q+1 other masters that vote here, each
//     over one connection, and still do when they were read: they see every
//     lock that a majority held.
//  3. They are merged only then. The same value everywhere it exists counts,
//     with the largest remaining TTL; otherwise the key is unresolved.
//  4. What the master has is never shortened; another value on it leaves the key
//     unresolved. Unresolved keys are read again: leftovers of failed attempts go
//     away. Until none is left it does not vote.
//  5. All of it happens in one generation of the master's connection.
//  6. Nothing is overwritten or removed on a master that has a record, so that
//     somebody may have counted it: what is superfluous there dies by its TTL. But
//     values of a register go that none of the peers has. They may be from an old
//     snapshot, and have been deleted since: the others forget that after a while,
//     and the one value would count.
//
// A master that came back empty has no record until it is admitted, and what it
// holds is in nobody's count. There a lock that was released, or taken by
// somebody else, while it was copied is put right: else the next master to
// restart would get the copy, too, and a majority hold a lock that nobody has.

// found is a key as the peers have it.
type found struct {
	value    string
	tag      tag
	fencedBy membership.Bitset // peers that show tag.fence
	record   *acceptor.Record  // of a register; born in microseconds of Clock time
	ttl      int64             // milliseconds, the largest
	disputed bool              // different values or grants
}

const (
	sameMargin = 2000 // milliseconds that a copy gets more which is there already, see copyScript
	copyMargin = 2    // milliseconds that a copied TTL may have lost while being read
)

//go:embed copy.lua
var copyScript string

//go:embed records.lua
var recordsScript string

//go:embed drop.lua
var dropScript string

//go:embed stale.lua
var staleScript string

// errAdmitted says that another proxy has restored the master meanwhile.
var errAdmitted = errors.New("the master was admitted during the resync")

// errMoved says that a connection or a vote changed while it was needed.
var errMoved = errors.New("a connection was lost during the resync")

// peer is a master over the connection of one generation.
type peer struct {
	u    *upstream
	conn *masterConn
}

// steady reports whether the connection is still the same one.
func (p *peer) steady() bool {
	p.u.mu.Lock()
	defer p.u.mu.Unlock()
	return p.u.conn == p.conn
}

// bare reports whether the master has no record.
func (p *peer) bare() bool {
	p.u.mu.Lock()
	defer p.u.mu.Unlock()
	return p.u.raw == nil
}

// resync copies all keys of the peers to a master and returns how many.
func resync(ctx context.Context, to peer, peers []peer, m *meter) (int, error) {
	bare := to.bare()
	if !bare { // first: what was deleted there must not be in the way of a lock of that name
		if err := to.dropStale(ctx, peers, m); err != nil {
			return 0, err
		}
	}
	keys, err := collect(ctx, peers, nil, m)
	if err != nil {
		return 0, err
	}
	if err := to.raiseFence(ctx, peers); err != nil {
		return 0, err
	}
	given := keys
	for try := 0; ; try++ {
		if err := to.raiseHorizon(ctx, horizonOver(keys)); err != nil {
			return 0, err
		}
		left, err := to.copyAll(ctx, keys, word(bare, try), m)
		if err != nil {
			return 0, err
		}
		if len(left) == 0 {
			break
		}
		m.differ(len(left), len(given))
		if err := sleep(ctx, 20*time.Millisecond<<min(try, 3)); err != nil {
			return 0, err
		}
		if keys, err = collect(ctx, peers, left, m); err != nil {
			return 0, err
		}
		maps.Copy(given, keys)
	}
	if !bare { // again: a peer's record may have expired before it was copied
		return len(given), to.dropStale(ctx, peers, m)
	}
	return len(given), tidy(ctx, to, peers, given, withGrants(to.u.config.Name, dropScript), "", asString)
}

// dropStale removes values of registers that a master has and none of its peers.
func (p *peer) dropStale(ctx context.Context, peers []peer, m *meter) error {
	own := make(map[string]found)
	err := p.visit(ctx, func(r reader) error {
		return r.names(KeyFilter{Type: "hash"}, func(page []string) error {
			return r.copies(page, 0, func(batch []copied) {
				for _, c := range batch {
					if c.isAccepted() {
						own[c.key] = found{record: c.record}
					}
				}
			})
		})
	})
	if err != nil {
		return err
	}
	return tidy(ctx, *p, peers, own, staleScript, m.record(), asBallot)
}

// word is the one for copyScript.
func word(bare bool, try int) string {
	switch {
	case !bare:
		return ""
	case try == 0:
		return "bare"
	}
	return "again"
}

// readPeers gives take what the peers hold at some keys, or at all if names is nil. It
// counts if every one of them still votes when all have been read.
func readPeers(ctx context.Context, peers []peer, names []string, take func(batch []copied)) error {
	var mu sync.Mutex
	masters := make([]source, len(peers))
	for i := range peers {
		masters[i] = peers[i].visit
	}
	why := readAll(ctx, masters, len(peers), func(place int, r reader) error {
		read := func(names []string) error {
			return r.copies(names, wholeValue, func(batch []copied) {
				for i := range batch {
					batch[i].peer = place
				}
				mu.Lock()
				defer mu.Unlock()
				take(batch)
			})
		}
		if names != nil {
			return read(names)
		}
		return r.names(KeyFilter{}, read)
	})
	if err := cmp.Or(why...); err != nil {
		return err
	}
	for i := range peers {
		if err := peers[i].vouch(); err != nil {
			return err
		}
	}
	return nil
}

// collect merges what the peers hold, see readPeers.
func collect(ctx context.Context, peers []peer, names []string, m *meter) (map[string]found, error) {
	keys := make(map[string]found)
	err := readPeers(ctx, peers, names, func(batch []copied) {
		now := peers[0].u.clock.Now().Microseconds()
		for _, c := range batch {
			if c.record != nil {
				c.record.Born += now
			}
			if c.isLock() {
				merge(keys, c.key, found{value: c.value, tag: c.tag, fencedBy: 1 << c.peer, record: c.record, ttl: c.remaining()})
			}
		}
		m.read(len(keys))
	})
	dropUncertainFences(keys, len(peers))
	return keys, err
}

// dropUncertainFences keeps a fencing token only if every peer that was read has it. One that
// a minority proposed may be smaller than an earlier holder's, and must not gain a quorum.
func dropUncertainFences(keys map[string]found, peers int) {
	for name, f := range keys {
		if f.tag.fence != 0 && f.fencedBy != 1<<peers-1 {
			f.tag.fence = 0
			keys[name] = f
		}
	}
}

// tidy removes what a master was given, or had, and none of the peers holds any more.
// Hardly anything is left to ask the second of them for.
func tidy(ctx context.Context, to peer, peers []peer, held map[string]found, script, word string, args func(*found) []string) error {
	gone := maps.Clone(held)
	for i := 0; i < len(peers) && len(gone) > 0; i++ {
		err := readPeers(ctx, peers[i:i+1], slices.Collect(maps.Keys(gone)), func(batch []copied) {
			for _, c := range batch {
				if f := held[c.key]; f.record != nil && c.isAccepted() || f.record == nil && c.kind == redlock.Text && c.value == f.value && c.tag.id.Matches(f.tag.id) {
					delete(gone, c.key)
				}
			}
		})
		if err != nil {
			return err
		}
	}
	_, err := to.each(ctx, script, word, gone, args, nil)
	return err
}

// merge adds a key as a peer has it.
func merge(keys map[string]found, name string, f found) {
	f.ttl += copyMargin
	if before, known := keys[name]; known {
		f = f.merge(before)
	}
	keys[name] = f
}

func (f found) merge(o found) found {
	ttl, disputed := max(f.ttl, o.ttl), f.disputed || o.disputed
	switch {
	case f.record != nil && o.record != nil:
		both := f.record.Merge(*o.record)
		f.record = &both
	case f.record == nil && o.record == nil:
		disputed = disputed || f.value != o.value || !f.tag.id.Matches(o.tag.id)
		if f.tag.id = cmp.Or(f.tag.id, o.tag.id); f.tag.fence == o.tag.fence {
			f.fencedBy |= o.fencedBy
		}
	case f.promisesOnly():
		f = o // nobody can have gone on from that: a plain lock is in the way
	case !o.promisesOnly():
		disputed = true
	}
	f.ttl, f.disputed = ttl, disputed
	return f
}

// promisesOnly reports whether it is a record without a value.
func (f *found) promisesOnly() bool {
	return f.record != nil && f.record.Accepted == acceptor.Ballot{}
}

// copyAll gives the master what is not disputed. It returns the keys that are,
// among the peers or with what it has.
func (p *peer) copyAll(ctx context.Context, keys map[string]found, word string, m *meter) ([]string, error) {
	m.copied = 0
	copied := func(n int) { m.copy(n, len(keys)) }
	disputed, err := p.each(ctx, withGrants(p.u.config.Name, copyScript), word, keys, asString, copied)
	if err != nil {
		return nil, err
	}
	records, err := p.each(ctx, recordsScript, word, keys, p.asRecord, copied)
	if err != nil {
		return nil, err
	}
	disputed = append(disputed, records...)
	for name, f := range keys {
		if f.disputed {
			disputed = append(disputed, name)
		}
	}
	if !p.steady() {
		return nil, errMoved
	}
	return disputed, nil
}

// asString is what scripts get for a string, nil for anything else.
func asString(f *found) []string {
	if f.record != nil {
		return nil
	}
	return []string{f.value, strconv.FormatInt(min(f.ttl, redlock.MaxTTL), 10), f.tag.String()}
}

// asBallot is what staleScript gets.
func asBallot(f *found) []string { return []string{f.record.Accepted.String()} }

// asRecord is what recordsScript gets for a record, nil for anything else.
func (p *peer) asRecord(f *found) []string {
	r := f.record
	if r == nil {
		return nil
	}
	age := p.u.clock.Now().Microseconds() - r.Born
	return []string{r.Promised.String(), r.Accepted.String(), strconv.FormatInt(age, 10), string(r.Value), strconv.FormatInt(min(f.ttl, redlock.Forever), 10)}
}

// each runs a script on all keys that are not disputed and for which args has any, in
// batches, and returns those whose places it answers. batch, if not nil, is told the size
// of each.
func (p *peer) each(ctx context.Context, script, word string, keys map[string]found, argsOf func(*found) []string, batch func(n int)) (answered []string, err error) {
	record := membership.RecordKey(p.u.config.Name)
	names, args, size := []string{record}, []string{word}, 0
	run := func() error {
		places, err := p.conn.client.Do(ctx, p.script(script, names, args)).AsIntSlice()
		switch {
		case err != nil && strings.HasPrefix(err.Error(), "ADMITTED"):
			return errAdmitted
		case err != nil:
			return err
		case batch != nil:
			batch(len(names) - 1)
		}
		for _, i := range places {
			answered = append(answered, names[i])
		}
		names, args, size = names[:1], args[:1], 0
		return nil
	}
	for name, f := range keys {
		more := argsOf(&f)
		if f.disputed || more == nil {
			continue
		}
		names, args = append(names, name), append(args, more...)
		if size += len(name) + sizeOf(more); len(names) > readBatch || size > readBytes {
			if err := run(); err != nil {
				return nil, err
			}
		}
	}
	if len(names) > 1 {
		err = run()
	}
	return answered, err
}

func (p *peer) script(text string, keys, args []string) rueidis.Completed {
	return p.conn.client.B().Arbitrary("EVAL", text, strconv.Itoa(len(keys))).Args(keys...).Args(args...).Build()
}

// sleep waits, or returns the error of ctx.
func sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
