package keyscan

import (
	"redlock-proxy/redlock/keystore"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/redlock/register"
	"time"
)

// inspect decodes a group's value. One in an unknown format has no keys.
func (d *Directory) inspect(value []byte, age time.Duration) *keystore.Contents {
	contents, err := keystore.Inspect(value, age, d.Quorum.Grace)
	if err != nil {
		contents, _ = keystore.Inspect(nil, 0, d.Quorum.Grace) // an empty value is valid
	}
	return contents
}

// ContentsOf decodes one master's value of a group, which must not be truncated.
func (d *Directory) ContentsOf(c *replica.Copy) *keystore.Contents {
	if c.Record == nil {
		return d.inspect(nil, 0)
	}
	value, _ := register.Value(c.Record)
	return d.inspect(value, time.Duration(-c.Record.Born)*time.Microsecond)
}

// ByGroup indexes keys, as positions in a list, by their groups.
type ByGroup struct {
	groups []string
	keys   map[string][]int
}

func (b *ByGroup) Add(key string, position int) {
	group := replica.GroupOf(key)
	if b.keys == nil {
		b.keys = map[string][]int{}
	}
	if b.keys[group] == nil {
		b.groups = append(b.groups, group)
	}
	b.keys[group] = append(b.keys[group], position)
}

// VisitGroups calls visit for each key with one master's value of its group. It skips groups
// of more than so many bytes.
func (d *Directory) VisitGroups(r replica.Reader, b *ByGroup, bytes int, visit func(position int, group *keystore.Contents)) error {
	return r.Copies(b.groups, bytes, func(batch []replica.Copy) {
		for i := range batch {
			if batch[i].TruncatedAt(bytes) {
				continue
			}
			contents := d.ContentsOf(&batch[i])
			for _, position := range b.keys[batch[i].Key] {
				visit(position, contents)
			}
		}
	})
}
