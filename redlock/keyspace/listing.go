package keyspace

import "iter"

// Listed is what a listing needs to know about a key.
type Listed struct {
	Type    string // as TYPE returns it
	Expired bool   // only its grace is left
}

// All yields each key in no particular order, without decoding it. The loop must not use the keys.
func (k *Keys) All() iter.Seq2[string, Listed] {
	return func(yield func(name string, key Listed) bool) {
		for name, e := range k.byName {
			if !yield(name, listed(e.kind, e.ttl, e.left)) {
				return
			}
		}
		for _, c := range k.cold {
			if !c.warm && !yield(string(k.nameOf(c)), k.listCold(c)) {
				return
			}
		}
	}
}

// Find looks one key up without decoding it.
func (k *Keys) Find(name []byte) (key Listed, found bool) {
	if e := k.byName[string(name)]; e != nil {
		return listed(e.kind, e.ttl, e.left), true
	}
	if i, found := k.findCold(name); found && !k.cold[i].warm {
		return k.listCold(k.cold[i]), true
	}
	return Listed{}, false
}

func (k *Keys) listCold(c coldKey) Listed {
	d := decoder{rest: k.encoded[c.start:]}
	d.bytes() // the name
	return listed(kindIn(d.byte()), c.ttl, c.left)
}

func listed(of kind, ttl, left int64) Listed {
	return Listed{Type: of.String(), Expired: ttl != 0 && left <= 0}
}
