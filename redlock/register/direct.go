package register

// With two masters, one may be an old Redis that still has clients of its own. Such a direct
// client holds its lock with a single copy that has no grant ID, so that key is undecided.

// meetsDirectClients reports whether that applies to a quorum of this size.
func (t *turn) meetsDirectClients(masters int) bool {
	return masters == 2 && t.freezes && !t.r.Off.Direct
}

// readsFirst reports whether the turn checks for such a lock before it prepares. Its client could
// neither extend nor release a frozen key.
func (t *turn) readsFirst() bool {
	masters, _ := t.r.quorum.Size()
	return t.meetsDirectClients(masters) && !t.ops[0].isAlone()
}
