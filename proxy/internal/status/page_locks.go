package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"redlock-proxy/redlock/masters"
)

// lockView is a lock on the status page.
type lockView struct {
	Key, Left, Holder, Denied, Copies string
	DB                                int
	Bar                               int   // of 100, how much of its time is left; -1: not known
	Weak                              bool  // some masters lack it
	Fence                             int64 // its fencing number, 0 if nobody asked for it

	rank   lockRank
	denied uint64
	left   time.Duration
}

// lockRank orders the lock table.
type lockRank int

const (
	rankHeld lockRank = iota
	rankUndecided
	rankFree
)

// How much of the locks the page shows.
const (
	pageLocks  = 15
	pageWanted = 10
	pageUnheld = 20 // denials from which on a key is shown that nobody holds at the moment
)

// wantedKey tells keys that were denied apart.
type wantedKey struct {
	db     int
	key    string
	digest uint64 // see digestOf
}

// showLocks lists held locks before free ones, each by contention and then by
// remaining TTL.
func (p *view) showLocks(j *Journal, seen snapshot, contended []contendedCount, now time.Time) {
	wanted := map[wantedKey]contendedCount{}
	for _, k := range contended {
		wanted[k.id()] = k
	}
	held, more := 0, ""
	if !seen.whole() {
		more = "+"
	}
	for d, l := range seen.locks(now) {
		if isData(l) && !l.Disputed && d.holders[l.Key] == nil {
			continue
		}
		if l.Agreed == masters.Majority {
			held++
		} else {
			more = "+"
		}
		row, key := d.viewLock(l, now), []byte(l.Key)
		id := wantedKey{d.db, quote(string(shown(key))), digestOf(key)}
		if k, denied := wanted[id]; denied {
			row.denied, row.Denied = k.Count, k.shown()
			delete(wanted, id)
		}
		if w := j.waiting(d.db, l.Key); w != "" {
			row.denied++ // it is wanted
			row.Denied = strings.TrimPrefix(row.Denied+"; queued: "+w, "; ")
		}
		p.Fenced = p.Fenced || row.Fence > 0
		p.Locks = append(p.Locks, row)
	}
	for id, k := range wanted {
		if k.Count < pageUnheld {
			continue
		}
		holder := "unknown"
		if seen.whole() {
			holder = "free at the last scan"
		}
		p.Locks = append(p.Locks, lockView{Key: id.key, DB: id.db, Left: "–", Bar: -1, Holder: holder, Denied: k.shown(), denied: k.Count, rank: rankFree})
	}
	p.LocksNote = seen.gaps()
	p.Facts = append(p.Facts, fact{fmt.Sprint(held, more), "locks held"})
	p.sortLocks()
}

// shown is how often it was denied, and to whom.
func (k *contendedCount) shown() string {
	if n := k.waiting(); n > 1 {
		return fmt.Sprintf("%s ×, to ~%d clients", k.denials(), n)
	}
	return k.denials() + " ×"
}

func (p *view) sortLocks() {
	slices.SortFunc(p.Locks, func(a, b lockView) int {
		return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(b.denied, a.denied), cmp.Compare(b.left, a.left), cmp.Compare(a.Key, b.Key), cmp.Compare(a.DB, b.DB))
	})
	if more := len(p.Locks) - pageLocks; more > 0 {
		p.Locks = p.Locks[:pageLocks]
		p.LocksNote += fmt.Sprintf(" %d more; run REDLOCK LOCKS or REDLOCK CONTENDED to list them.", more)
	}
}

func (d *databaseLocks) viewLock(l *masters.SurveyedLock, now time.Time) lockView {
	shown := d.shown(l)
	row := lockView{Key: quote(shown.Key), DB: d.db, Left: shown.TTL, Bar: -1, Copies: shown.Copies, Weak: l.Copies < d.Masters, Fence: l.Fence, left: l.TTL}
	if l.TTL < 0 {
		row.Left = "never"
	}
	switch h := d.holders[l.Key]; {
	case l.Disputed:
		row.rank, row.Holder = rankUndecided, "disputed: a master lost its vote on this key"
	case l.Agreed == masters.Undecided:
		row.rank, row.Holder = rankUndecided, "undecided: too few masters could be read"
	case h == nil:
		row.Holder = "unknown: no running proxy has seen it acquired or extended"
	case h.since.IsZero():
		row.Holder = h.text()
	default:
		row.Holder = h.text() + ", for " + h.age(now)
		if l.TTL > 0 {
			row.Bar = int(100 * l.TTL / (l.TTL + now.Sub(h.since)))
		}
	}
	return row
}
