package masters

import (
	"context"
	"slices"
	"sync/atomic"

	"redlock-proxy/internal/keystore"
	"redlock-proxy/internal/stage"
	"redlock-proxy/redlock"
)

// keyView makes a survey show client keys instead of the records of format 4: a frozen or
// adopted lock is a string, and a freeze without a key is absent.
type keyView struct {
	*database
	stage stage.Stage
	// exact also leaves such freezes out of the names, which costs a read of each.
	exact bool
	hid   atomic.Bool // one was left out
}

func (v *keyView) over(masters []source) []source {
	if v.stage == stage.Split {
		return masters
	}
	for i, master := range masters {
		masters[i] = func(ctx context.Context, read func(reader) error) error {
			return master(ctx, func(r reader) error { return read(keyReader{r, v}) })
		}
	}
	return masters
}

// show returns the key that a record stands for, given the same master's value of its group.
func (v *keyView) show(c *copied, group *keystore.Contents) copied {
	name := []byte(c.key)
	life := group.Keys.LifeOf(name)
	switch l, isString := group.Keys.Lock(name); {
	case isString:
		if l.TTL != 0 {
			life = min(life, l.Left+v.quorum.Grace(max(l.Left, 1))-copyMargin) // padded like a string's
		}
		return copied{key: c.key, kind: redlock.Text, value: string(l.Token), tag: tag{l.ID, l.Fence}, ttl: life}
	case life > 0:
		return copied{key: c.key, kind: redlock.WrongType, ttl: life}
	case c.frozen != nil && !c.frozen.tag.isPlaceholder() && !group.Ignores(name, []byte(c.frozen.value), c.frozen.tag.id):
		return *c.frozen
	case group.Reserves(name), c.isAccepted() && v.stage != stage.Unified && group.Keys.Life() > 0:
		return *c // it stands for keys that are not visible yet
	}
	v.hid.Store(true)
	return copied{key: c.key}
}

// keyReader is the reader of one master under a keyView.
type keyReader struct {
	reader
	view *keyView
}

func (r keyReader) names(f KeyFilter, take func(page []string) error) error {
	if !r.view.exact {
		return r.reader.names(f, take)
	}
	return r.reader.names(f, func(page []string) error {
		var keys []string
		err := r.copies(page, comparedBytes, func(batch []copied) {
			for _, c := range batch {
				if c.kind != redlock.Absent {
					keys = append(keys, c.key)
				}
			}
		})
		if err != nil {
			return err
		}
		return take(keys)
	})
}

func (r keyReader) copies(keys []string, bytes int, take func(batch []copied)) error {
	for some := range slices.Chunk(keys, readBatch) {
		var held []copied
		if err := r.reader.copies(some, bytes, func(batch []copied) { held = append(held, batch...) }); err != nil {
			return err
		}
		var records byGroup
		for i := range held {
			if held[i].record != nil {
				records.add(some[i], i)
			}
		}
		err := r.visitCommitted(&records, some, func(i int, group *keystore.Contents) {
			held[i] = r.view.show(&held[i], group)
			held[i].value = held[i].value[:min(len(held[i].value), bytes)]
		})
		if err != nil {
			return err
		}
		take(held)
	}
	return nil
}

// visitCommitted is visitGroups with the writes of committed transactions applied.
func (r keyReader) visitCommitted(records *byGroup, keys []string, visit func(position int, group *keystore.Contents)) error {
	var primaries byGroup
	reserved := map[int]*keystore.Contents{}
	err := r.view.visitGroups(r.reader, records, wholeValue, func(i int, group *keystore.Contents) {
		if primary, ok := group.Primary(); ok {
			primaries.add(primary, i)
			reserved[i] = group
		} else {
			visit(i, group)
		}
	})
	if err != nil {
		return err
	}
	return r.view.visitGroups(r.reader, &primaries, wholeValue, func(i int, primary *keystore.Contents) {
		reserved[i].ApplyCommitted(groupOf(keys[i]), primary)
		visit(i, reserved[i])
	})
}

func (r keyReader) numbers(locks []copied) ([]int64, error) {
	numbers, err := r.reader.numbers(locks)
	for i := range numbers {
		numbers[i] = max(numbers[i], locks[i].tag.fence)
	}
	return numbers, err
}
