package keyscan

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"

	"redlock-proxy/redlock/masters/internal/replica"
)

// sampledNames is how many random names [Directory.Random] tries first.
const sampledNames = 64

// Random returns a random key for which visible is true, if there is one.
func (d *Directory) Random(ctx context.Context, visible func(key string) bool) (key string, found bool, err error) {
	var picked reservoir
	offer := func(keys ...string) error {
		picked.add(keys...)
		return nil
	}
	err = d.withScan(ctx, replica.KeyFilter{}, cursor{}, func(s *scan) error {
		picked = reservoir{size: 1, accepts: visible}
		if err := s.sample(visible, offer); err != nil || picked.seen > 0 {
			return err
		}
		return s.all(s.skipRepeated(), offer) // the sample may have only deleted keys and groups
	})
	if err != nil || picked.seen == 0 {
		return "", false, err
	}
	return picked.items[0], true, nil
}

// sample yields the keys under some random names.
func (s *scan) sample(accepts func(name string) bool, yield func(keys ...string) error) error {
	names := reservoir{size: sampledNames, accepts: accepts}
	for c := s.start(); !c.done(); {
		page, next, err := s.nextNames(c, replica.ReadNames)
		if err != nil {
			return err
		}
		names.add(page...)
		c = next
	}
	slices.Sort(names.items)
	if err := s.resolve(slices.Compact(names.items), yield); err != nil {
		return err
	}
	return s.readUnread(yield)
}

// reservoir keeps a uniform sample of the strings that it accepts.
type reservoir struct {
	size    int
	accepts func(string) bool
	items   []string
	seen    int
}

func (r *reservoir) add(items ...string) {
	for _, item := range items {
		if !r.accepts(item) {
			continue
		}
		r.seen++
		// Without a clone, the item would pin the master's whole reply.
		if len(r.items) < r.size {
			r.items = append(r.items, strings.Clone(item))
		} else if i := rand.IntN(r.seen); i < r.size {
			r.items[i] = strings.Clone(item)
		}
	}
}
