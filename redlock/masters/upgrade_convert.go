package masters

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"redlock-proxy/redlock/register"
)

// convertTries is how often a group is tried before the whole conversion starts over.
const convertTries = 3

// convert freezes the tagged keys of all groups. It walks masters that overlap every
// majority, so it sees each group's current value.
func (u *upgrader) convert(ctx context.Context) error {
	return u.withScan(ctx, KeyFilter{}, cursor{}, func(s *scan) error {
		for c := s.start(); !c.done(); {
			var held []copied
			at := c.masters - 1
			err := s.each(at, at+1, func(_ int, l lister) (err error) {
				var names []string
				if names, c.position, err = l.scan(c.position, readNames, []byte{}); err == nil { // only hashes
					held, err = l.read(withoutOwn(names), inlineBytes)
				}
				return err
			})
			if err != nil {
				return err
			}
			if err := u.convertGroups(ctx, slices.DeleteFunc(held, u.lacksTaggedKeys)); err != nil {
				return err
			}
			if c.position == 0 {
				c = s.cursorBelow(at)
			}
		}
		return nil
	})
}

func (u *upgrader) lacksTaggedKeys(c copied) bool {
	if c.truncatedAt(inlineBytes) {
		return false
	}
	for key := range u.contentsOf(&c).Keys.All() {
		if key != c.key {
			return false
		}
	}
	return true
}

func (u *upgrader) convertGroups(ctx context.Context, groups []copied) error {
	u.renew() // a second converting proxy would only cost time
	for some := range slices.Chunk(groups, healAtOnce) {
		errs := make([]error, len(some))
		var all sync.WaitGroup
		for i := range some {
			all.Go(func() { errs[i] = u.convertGroup(ctx, some[i].key) })
		}
		all.Wait()
		if err := cmp.Or(errs...); err != nil {
			return err
		}
		u.renew()
	}
	return nil
}

func (u *upgrader) convertGroup(ctx context.Context, group string) (err error) {
	for range convertTries {
		done := make(chan error, 1)
		u.keys.Convert([]byte(group), func(replaced [][]byte, err error) {
			for _, key := range replaced {
				u.reconciler.log.Warn("a key had two values; the upgrade keeps the string lock", "db", u.reconciler.db, "key", string(key))
			}
			done <- err
		})
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err = <-done:
		}
		if err == nil || errors.Is(err, register.ErrForeign) {
			return nil
		}
	}
	return fmt.Errorf("group %.100q: %w", group, err)
}
