package status

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"redlock-proxy/redlock/masters"
)

// lockSnapshot is what the status page shows of the locks. Reading them takes
// time of the masters, so it is read only while somebody looks, by one for all,
// and seldom enough to take less than a twentieth of anybody's time.
type lockSnapshot struct {
	journal *Journal

	mu      sync.Mutex
	reading chan struct{} // closed when the reading that is going on is done, nil if none is
	took    time.Duration
	seen    snapshot
}

// snapshot is the locks of all databases in use.
type snapshot struct {
	at        time.Time // zero: never
	databases []databaseLocks
	reports   []note // of the other proxies
	reportGap string
}

type databaseLocks struct {
	lockList
	err error
}

const (
	snapshotLocks   = 500 // of each database
	snapshotEntries = 32  // of each list of another proxy
	snapshotPeriod  = 2 * time.Second
	snapshotShare   = 20
	snapshotWait    = time.Second // for the first one, or if nobody has looked for long
	snapshotOld     = 10 * time.Second
)

// get returns the latest snapshot. It begins a new one if that is old; ctx is
// that of the server.
func (l *lockSnapshot) get(ctx context.Context) snapshot {
	l.mu.Lock()
	if l.reading == nil && time.Since(l.seen.at) > max(snapshotPeriod, snapshotShare*l.took) {
		l.reading = make(chan struct{})
		go l.read(ctx)
	}
	reading, old := l.reading, time.Since(l.seen.at) > snapshotOld
	l.mu.Unlock()
	if old && reading != nil {
		select {
		case <-reading:
		case <-time.After(snapshotWait):
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.seen
}

func (l *lockSnapshot) read(ctx context.Context) {
	j, began := l.journal, time.Now()
	var all []databaseLocks
	for _, db := range j.cfg.Locks.Databases() {
		list, err := j.listLocks(ctx, db, masters.KeyFilter{}, snapshotLocks)
		all = append(all, databaseLocks{list, err})
	}
	read := time.Now()
	for i := range all {
		j.completeHolders(&all[i].lockList)
	}
	reports, gap := j.askReports(snapshotEntries)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.took, l.seen = read.Sub(began), snapshot{read, all, reports, gap}
	close(l.reading)
	l.reading = nil
}

// locks are those that are held now, or may be, with their database.
func (s *snapshot) locks(now time.Time) iter.Seq2[*databaseLocks, *masters.SurveyedLock] {
	return func(yield func(*databaseLocks, *masters.SurveyedLock) bool) {
		for i := range s.databases {
			for _, l := range s.databases[i].Locks {
				if l.Agreed == masters.Minority {
					continue // what a failed attempt left
				}
				if l.TTL >= 0 {
					if l.TTL -= max(0, now.Sub(s.at)); l.TTL <= 0 {
						continue // it has ended since
					}
				}
				if !yield(&s.databases[i], &l) {
					return
				}
			}
		}
	}
}

// whole reports whether every lock is in the snapshot.
func (s *snapshot) whole() bool {
	return !s.at.IsZero() && !slices.ContainsFunc(s.databases, func(d databaseLocks) bool {
		return d.err != nil || !d.Voting || d.More
	})
}

// gaps says what the snapshot may lack; empty if nothing.
func (s *snapshot) gaps() string {
	if s.at.IsZero() {
		return "Reading the masters."
	}
	var gaps []string
	for _, d := range s.databases {
		switch {
		case d.err != nil:
			gaps = append(gaps, fmt.Sprintf("Database %d: %v.", d.db, d.err))
		case d.More || !d.Voting || len(d.Missing) > 0:
			gaps = append(gaps, fmt.Sprintf("Database %d: %s.", d.db, surveySummary(&d.Survey)))
		}
	}
	return strings.Join(gaps, " ")
}
