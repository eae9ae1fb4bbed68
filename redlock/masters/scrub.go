package masters

import (
	"context"
	"crypto/rand"
	"slices"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/membership"
)

// A round leaves its keys in doubt where masters did not all do the same, see healing.
// What no living proxy knows of, as what a dead one left behind, is found by a scrub: it
// reads what all masters hold, over and over, and has healed what differs. One proxy does
// that for all, and takes a hundredth of the masters' time.

const (
	scrubEach  = 500 * time.Microsecond // it pauses for each key: a hundred times what that takes a master
	scrubPause = time.Second            // between two passes
	scrubBytes = 1 << 10                // of each value are compared
	scrubLease = 5000                   // milliseconds after which another proxy takes over

	scrubDeep  = time.Minute // between two passes that read large groups whole
	healAtOnce = 32          // groups: a larger burst would delay locks
)

// scrubber has healed what differs in one database.
type scrubber struct {
	*database
	key, token []byte    // of the lock that the proxy holds which scrubs
	deepAt     time.Time // when the last pass that read large groups ended
}

// scrub reads the masters until ctx ends. What can not be read now is read later.
func (d *database) scrub(ctx context.Context, quorum string) {
	s := scrubber{database: d, key: []byte(membership.OwnKey(quorum, "scrub")), token: []byte(rand.Text())}
	for sleep(ctx, scrubPause) == nil {
		if s.leads() {
			together(ctx, d.sources(d.quorum.Voters(), true), nil, s.pass)
		}
	}
}

// leads reports whether this proxy is the one that scrubs. The lease only saves work, so
// a proxy scrubs without it if the masters cannot store it: full masters need collection.
func (s *scrubber) leads() bool {
	lease := redlock.Leaf{Effect: redlock.Set, Value: s.token, TTL: scrubLease}
	if !s.quorum.Ready() {
		return false
	}
	out := s.quorum.Run(redlock.Swap{Key: s.key, Token: s.token, HasToken: true, Absent: lease, Mine: redlock.Leaf{Effect: redlock.Expire, TTL: scrubLease}})
	return out.Applied || out.Err != nil
}

// together opens all masters and has them read.
func together(ctx context.Context, masters []source, open []reader, read func(context.Context, []reader) error) error {
	if len(open) == len(masters) {
		return read(ctx, open)
	}
	return masters[len(open)](ctx, func(r reader) error { return together(ctx, masters, append(open, r), read) })
}

// pass looks at each key that any of the masters has.
func (s *scrubber) pass(ctx context.Context, masters []reader) error {
	deep := time.Since(s.deepAt) >= scrubDeep
	for i, m := range masters {
		err := m.names(KeyFilter{}, func(page []string) error { return s.page(ctx, masters, page, deep && i == 0) })
		if err != nil {
			return err
		}
	}
	if deep {
		s.deepAt = time.Now()
	}
	return nil
}

// page heals those of some keys that need it, then pauses.
func (s *scrubber) page(ctx context.Context, masters []reader, names []string, deep bool) error {
	keys, groups, err := s.differing(masters, names, deep)
	if err != nil {
		return err
	}
	if len(keys)+len(groups) > 0 { // is it only an operation that passes?
		if err := sleep(ctx, s.reconciler.roundsEnd()); err != nil {
			return err
		}
		if keys, groups, err = s.differing(masters, append(keys, groups...), deep); err != nil {
			return err
		}
	}
	for _, key := range keys {
		s.quorum.Heal([]byte(key))
	}
	for some := range slices.Chunk(groups, healAtOnce) {
		for _, group := range some {
			s.register.Heal([]byte(group))
		}
		if err := sleep(ctx, time.Duration(len(some))*scrubEach); err != nil {
			return err
		}
	}
	if err := sleep(ctx, time.Duration(len(names)-len(groups))*scrubEach); err != nil || s.leads() {
		return err
	}
	return errMoved
}

// lingers reports whether a copy is a record that would outlive its keys. A value that was
// truncated is read whole in a deep pass, and skipped otherwise.
func (s *scrubber) lingers(m reader, c copied, deep bool) (lingers bool, err error) {
	if c.record != nil && len(c.record.Value) >= scrubBytes {
		if !deep {
			return false, nil
		}
		err = m.copies([]string{c.key}, wholeValue, func(batch []copied) { c = batch[0] })
	}
	return err == nil && c.record != nil && s.register.Lingers(c.record, c.ttl), err
}

// differing returns those of some keys of which masters do not hold the same, and the groups
// of the register among them apart.
func (s *scrubber) differing(masters []reader, names []string, deep bool) (keys, groups []string, err error) {
	began := time.Now()
	held := make([][]copied, len(masters))
	for i, m := range masters {
		if err := m.copies(names, scrubBytes, func(batch []copied) { held[i] = append(held[i], batch...) }); err != nil {
			return nil, nil, err
		}
	}
	apart := s.reconciler.config.OpTimeout + time.Since(began).Milliseconds()
	for k, name := range names {
		differ, err := s.lingers(masters[0], held[0][k], deep)
		if err != nil {
			return nil, nil, err
		}
		group := false
		for i := range held {
			c := &held[i][k]
			differ = differ || !held[0][k].alike(c, apart)
			group = group || c.isAccepted()
		}
		switch {
		case differ && group:
			groups = append(groups, name)
		case differ:
			keys = append(keys, name)
		}
	}
	return keys, groups, nil
}

// alike reports whether two masters hold the same at a key, until about the same time.
func (c *copied) alike(other *copied, apart int64) bool {
	return c.kind == other.kind && c.value == other.value && c.tag.id == other.tag.id && c.accepted() == other.accepted() && max(c.ttl-other.ttl, other.ttl-c.ttl) <= apart
}
