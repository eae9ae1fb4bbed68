package register

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"redlock-proxy/redlock/register/acceptor"
)

// Clients that poll a held lock write nothing, but each of their Prepares would outbid the holder's
// renewal. The turns of such a group therefore read first. These rules only choose between a Read
// and a Prepare, so safety does not depend on them.

const (
	// pollsToRead is how many turns must find the same value and leave it unchanged. A lock that
	// changes hands sooner keeps its quicker handover.
	pollsToRead = 3
	// pollHolds is the longest pause between polls, in holds. Rarer polls hardly delay a write.
	pollHolds = 16
	// maxRereads is how often a turn repeats a Read that has met a write in progress.
	maxRereads = 2
	// maxPolled bounds the groups whose polls are counted.
	maxPolled = 1 << 13
)

// polling describes a group's recent turns on this proxy.
type polling struct {
	version acceptor.Ballot // see [View.Version]
	until   time.Duration   // Clock time at which the counts expire
	polls   int             // turns that wrote nothing, up to pollsToRead
	denials int             // those of them that were not read-only
	changed bool            // the last of those turns found a new version
	wrote   bool            // the last turn has written with a kept promise
	crowded time.Duration   // see [turn.crowdedUntil]
}

func (p *polling) isPolled() bool      { return p.polls >= pollsToRead }
func (p *polling) expectsDenial() bool { return p.denials >= pollsToRead }

func (p *polling) readsFirst(now time.Duration) bool {
	return now < p.crowded || now < p.until && p.isPolled()
}

// count adds a turn that has left a version unchanged. A count that is complete survives one new
// version, which may be a renewal. Two in a row mean that the lock changes hands quickly, and a proxy
// that reads first would then never get it.
func (p *polling) count(version acceptor.Ballot, denied bool) {
	changed := version != p.version
	if changed && (p.changed || !p.isPolled()) {
		p.polls = 0
	}
	if changed && (p.changed || !p.expectsDenial()) {
		p.denials = 0
	}
	p.version = version
	p.changed = changed
	p.wrote = false
	p.polls = min(p.polls+1, pollsToRead)
	if denied {
		p.denials = min(p.denials+1, pollsToRead)
	}
}

// polledGroups is indexed by the hash of a group. Register.mu guards it.
type polledGroups map[uint64]polling

func (all polledGroups) find(group []byte, now time.Duration) polling {
	p := all[xxh3.Hash(group)]
	if now >= p.until {
		return polling{crowded: p.crowded}
	}
	return p
}

func (all polledGroups) put(group []byte, p polling, now time.Duration) {
	if len(all) >= maxPolled {
		maps.DeleteFunc(all, func(_ uint64, old polling) bool { return !old.readsFirst(now) })
		if len(all) > maxPolled/2 {
			clear(all)
		}
	}
	all[xxh3.Hash(group)] = p
}

// notePolling counts a turn that has ended with the attempt a. Register.mu is locked.
func (t *turn) notePolling(a *attempt) {
	r, p := t.r, t.polling
	wrote := a.ballot != (acceptor.Ballot{})
	firstKeptWrite := wrote && t.usedKept && !p.wrote
	switch {
	case !t.mayReadFirst():
	case firstKeptWrite && p.isPolled():
		p.wrote = true
	case !wrote && a.version != (acceptor.Ballot{}) && !r.Off.Polled:
		p.count(a.version, !t.onlyReads())
		p.until = r.Clock.Now() + pollHolds*r.times.FirstHold(r.latency())
	default:
		p = polling{}
	}
	switch p.crowded = t.crowdedUntil(wrote); p {
	case t.polling:
	case polling{}:
		delete(r.polled, xxh3.Hash(t.group))
	default:
		r.polled.put(t.group, p, r.Clock.Now())
	}
}

func (t *turn) mayReadFirst() bool {
	return t.freezes && !slices.ContainsFunc(t.ops, func(op *Op) bool { return op.Prepares || op.isAlone() })
}

// isPoll reports whether the turn will probably write nothing. Only a Prepare can settle an attempt.
func (t *turn) isPoll() bool {
	expected := t.polling.expectsDenial() || t.polling.isPolled() && t.onlyReads()
	return expected && len(t.tried) == 0 && t.mayReadFirst()
}

// yieldsPromise reports whether the turn reads although it has a kept promise. The last write may
// have been a release, and this proxy's pollers would otherwise always be the first to follow it.
func (t *turn) yieldsPromise() bool { return t.polling.wrote && t.isPoll() }

// readOrPrepare reads if the turn will probably write nothing, because a read delays no rival.
func (t *turn) readOrPrepare() {
	t.mu.Lock()
	crowded := t.followsCrowdedDenial() && len(t.tried) == 0 && t.mayReadFirst()
	reads := crowded || t.isPoll()
	t.mu.Unlock()
	if reads {
		t.read()
	} else {
		t.prepare()
	}
}

// afterUnsettledRead follows a Read that cannot rule out an unfinished write. A poll reads again while
// the promises keep changing, or pollers would keep taking each other's Prepares for such writes.
func (t *turn) afterUnsettledRead(rd *round) func() {
	t.round = nil
	promised := rd.count().highest
	if !t.isPoll() || t.rereads == maxRereads || promised == t.lastPromised {
		return t.prepare
	}
	t.rereads, t.lastPromised = t.rereads+1, promised
	return t.joinAndRetry
}

// clearsPromise reports whether a turn that writes nothing proposes st anyway. While a master is
// missing, an unused promise would make the pollers of all other proxies prepare.
func (t *turn) clearsPromise(rd *round, st *state) bool {
	return rd.step.Kind == acceptor.Prepare && t.rereads > 0 && st.value != nil
}

// returnPromise keeps the promise that a poll has begun with, so that the holder's renewal need not
// read first. If a rival has outbid it, that Accept serves as a Prepare.
func (t *turn) returnPromise(rd *round, st *state) {
	promiseUnused := rd.step.Kind == acceptor.Read && t.kept != nil && !t.usedKept
	if promiseUnused && bytes.Equal(st.stored, t.kept.record.Value) {
		t.r.keep(t.kept)
	}
}
