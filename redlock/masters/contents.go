package masters

import (
	"time"

	"redlock-proxy/internal/keystore"
	"redlock-proxy/redlock/register"
)

// inspect decodes a group's value. One in an unknown format has no keys.
func (d *database) inspect(value []byte, age time.Duration) *keystore.Contents {
	contents, err := keystore.Inspect(value, age, d.quorum.Grace)
	if err != nil {
		contents, _ = keystore.Inspect(nil, 0, d.quorum.Grace) // an empty value is valid
	}
	return contents
}

// contentsOf decodes one master's value of a group, which must not be truncated.
func (d *database) contentsOf(c *copied) *keystore.Contents {
	if c.record == nil {
		return d.inspect(nil, 0)
	}
	value, _ := register.Value(c.record)
	return d.inspect(value, time.Duration(-c.record.Born)*time.Microsecond)
}

// truncatedAt reports whether a read of so many bytes may have cut a group's value.
func (c *copied) truncatedAt(bytes int) bool { return c.record != nil && len(c.record.Value) >= bytes }

// byGroup indexes keys, as positions in a list, by their groups.
type byGroup struct {
	groups []string
	keys   map[string][]int
}

func (b *byGroup) add(key string, position int) {
	group := groupOf(key)
	if b.keys == nil {
		b.keys = map[string][]int{}
	}
	if b.keys[group] == nil {
		b.groups = append(b.groups, group)
	}
	b.keys[group] = append(b.keys[group], position)
}

// visitGroups calls visit for each key with one master's value of its group. It skips groups
// of more than so many bytes.
func (d *database) visitGroups(r reader, b *byGroup, bytes int, visit func(position int, group *keystore.Contents)) error {
	return r.copies(b.groups, bytes, func(batch []copied) {
		for i := range batch {
			if batch[i].truncatedAt(bytes) {
				continue
			}
			contents := d.contentsOf(&batch[i])
			for _, position := range b.keys[batch[i].key] {
				visit(position, contents)
			}
		}
	})
}
