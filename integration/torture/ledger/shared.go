package ledger

import "time"

// ReleasingShared is [Hold.GiveUp] for a release that would also match the next holder.
// If it is still in flight when the lock expires, it counts as [Ledger.Erasing] from then
// on. The caller reports its end, and for how long it may still take effect.
func (h *Hold) ReleasingShared() (done func(late time.Duration)) {
	l := h.l
	l.mu.Lock()
	defer l.mu.Unlock()
	h.gone = min(h.gone, l.Now())
	k := l.key(h.Key)
	release := &span{h.until, forEver}
	k.releasing = append(k.releasing, release)
	return func(late time.Duration) {
		l.mu.Lock()
		defer l.mu.Unlock()
		release.to = l.Now() + late
	}
}

// lateRelease reports whether a release that outlasted its own lock may have freed h by
// the given time. l.mu is held.
func (k *key) lateRelease(h *Hold, by time.Duration) bool {
	for _, s := range k.releasing {
		if s.from <= min(s.to, by) && h.sent <= s.to {
			return true
		}
	}
	return false
}
