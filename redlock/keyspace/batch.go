package keyspace

// Next prepares the keys for another operation, so that a batch needs only one Decode and
// one Encode. Changed, Pushed, Given and LongestGiven start over.
//
// It returns false if the previous operation cannot share the keys: it was aborted after
// a write. The caller must then discard the keys.
func (k *Keys) Next() bool {
	if k.tainted {
		return false
	}
	k.changed = false
	k.pushed = nil
	k.written = k.written[:0]
	return true
}

// writtenEntries yields the existing keys that write commands of this operation named.
func (k *Keys) writtenEntries(yield func(*entry) bool) {
	for _, name := range k.written {
		if e := k.get(name); e != nil && !yield(e) {
			return
		}
	}
}
