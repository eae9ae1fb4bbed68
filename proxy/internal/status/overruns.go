package status

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/internal/grants"
	"redlock-proxy/redlock"
)

// overrun is what became of a lock whose holder released or extended it after its
// end: why a job ran twice, mostly. It is noted once for each lock; see [miss].
// A command that acquires or renews is none: it may be a new start.
type overrun uint8

const (
	overrunLapsed overrun = iota // nobody else took it, as far as is known
	overrunTaken                 // somebody else has it, or had it meanwhile
	overruns
)

// String is the overrun's label.
func (o overrun) String() string { return [...]string{"lapsed", "taken"}[o] }

// Left is how long a lock still lasts that was granted here, or was over 0 if it does not.
func (j *Journal) Left(db int, key, token []byte) (left time.Duration, known bool) {
	left, _, known = j.Lease(db, key, token)
	return left, known
}

// NoteEnd notes that a lock that another proxy may have granted lasts for so many
// milliseconds from a time on.
func (j *Journal) NoteEnd(db int, key, token []byte, from time.Time, ttl int64) {
	j.grants.Put(grants.LockOf(db, key, token), func(g *grants.Grant) { g.SetTTL(j.grants.Time(from), ttl) })
}

// noteReturn notes a release or an extend that only the holder of a lock can make.
func (j *Journal) noteReturn(c *Command, swap *redlock.Swap, out *redlock.Outcome) {
	if swap.HasToken && swap.Absent.Effect == redlock.Keep && swap.Mine.Effect != redlock.Keep {
		j.returned(c, swap.Key, swap.Token, swap.Mine.Effect, &out.State, out)
	}
	if !swap.HasToken && swap.Other.Effect == redlock.Delete && out.Case == redlock.CaseAbsent && out.Err == nil && !out.Applied {
		j.deletedNothing(c, swap.Key)
	}
	for k := range swap.And {
		var found redlock.State
		if k < len(out.Parts) {
			found = out.Parts[k]
		}
		if p := &swap.And[k]; p.HasToken && p.Absent.Effect == redlock.Keep && p.Mine.Effect != redlock.Keep {
			j.returned(c, p.Key, p.Token, p.Mine.Effect, &found, out)
		}
	}
}

// returned is noteReturn for one key, given what was found there. The end of a lock
// is forgotten by its release, whatever came of that: the client may not have got
// the reply, and try again. It reports whether the lock was granted here.
func (j *Journal) returned(c *Command, key, token []byte, effect redlock.Effect, found *redlock.State, out *redlock.Outcome) (known bool) {
	gone := out.Case != redlock.CaseMine && string(found.Value) != string(token)
	if gone && out.Err == nil {
		j.noteMiss(c, key, token, found.Kind == redlock.Text)
	}
	var was grants.Grant
	lock, at := grants.LockOf(c.DB, key, token), j.grants.Time(c.Read)
	if effect == redlock.Delete && out.Err == nil { // after an error, the client may repeat the release
		noteReleased(c, lock)
	}
	j.grants.Update(lock, func(g *grants.Grant) {
		if was = *g; effect != redlock.Delete || out.Err != nil && g.Expiry != 0 && at > g.Expiry { // the next attempt tells
			return
		}
		// A release removes the ID when it starts, so an ID here belongs to a newer grant.
		if g.Expiry = 0; out.Err == nil && g.ID == 0 {
			g.Disown()
		}
	})
	if effect == redlock.Delete && !gone && out.Err == nil && (out.Case == redlock.CaseMine || out.Applied) {
		if j.noteHold(c, key, &was); !was.Unreleased() {
			j.stamp(lock.Key^lock.Token, at)
		}
	}
	return was.Unreleased()
}

// noteHold measures a grant that a command has ended.
func (j *Journal) noteHold(c *Command, key []byte, g *grants.Grant) {
	if p := j.byKey.of(key); p != nil && g.Unreleased() {
		p.hold.Observe(max(j.grants.Time(c.Read)-g.Granted, 0).Seconds())
	}
}

// overrunOf classifies an overrun by whether another client holds the lock now, or has held it.
func overrunOf(held, taken bool) (what overrun, text string) {
	switch {
	case held:
		return overrunTaken, "another client holds it"
	case taken:
		return overrunTaken, "another client held it in between"
	}
	return overrunLapsed, "no other client is known to have acquired it"
}

func (j *Journal) noteOverrun(c *Command, key []byte, g *grants.Grant, what overrun, text string) {
	text = shortTime(max(j.grants.Time(c.Read)-g.Expiry, 0)) + " late; " + text
	j.logLock(c, key, "lock overrun, "+text)
	j.overruns[what].Add(1)
	if p := j.byKey.of(key); p != nil {
		p.overruns[what].Inc()
	}
	j.noteHold(c, key, g)
	j.overran.note(failure{at: time.Now(), kind: c.Kind.String(), reason: what.String(),
		key: string(shown(key)), text: text, client: who(c.Client)})
}

const (
	missInterval, missPatience = 100 * time.Millisecond, 2 * time.Second // between questions; for their answers
	maxMisses, maxMissSize     = 500, 512                                // in one question; bytes of key and token
	never                      = time.Duration(-1 << 62)
)

// miss is a release or an extend that found its token gone. Its proxy asks the others about the lock,
// and counts the overrun. The granting proxy reports an expired grant only once.
type miss struct {
	DB         int
	Key, Token []byte        // their hashes differ between processes
	At         time.Duration // on the clock of note.Now
	judge      func(others []lockTimes)
}

// misses holds the next question, and stamps: the time of a key's last grant, or of a lock's release.
type misses struct {
	mu     sync.Mutex // guards list and due
	list   []miss
	due    time.Time
	stamps [1 << 15]atomic.Uint64 // a hash's top 16 bits, and 48 bits of microseconds
}

// lockTimes is what one proxy knows of a lock, relative to a miss. An unknown time is never.
// Released is a release through another proxy than the granting one. Taken is the key's last grant.
type lockTimes struct{ Granted, Expiry, Released, Taken time.Duration }

// stamp keeps a time until another hash takes its slot.
func (j *Journal) stamp(hash uint64, at time.Duration) {
	j.missed.stamps[hash%uint64(len(j.missed.stamps))].Store(hash>>48<<48 | uint64(at.Microseconds()))
}

// recall returns what this proxy knows of a lock that was missed at a time, and forgets an expired grant.
func (j *Journal) recall(l grants.Lock, at time.Duration) lockTimes {
	stamped := func(hash uint64) time.Duration {
		if micros := j.missed.stamps[hash%uint64(len(j.missed.stamps))].Load() ^ hash>>48<<48; micros != 0 && micros>>48 == 0 {
			return time.Duration(micros)*time.Microsecond - at
		}
		return never
	}
	t := lockTimes{never, never, stamped(l.Key ^ l.Token), stamped(l.Key)}
	j.grants.Update(l, func(g *grants.Grant) {
		if g.Expiry != 0 {
			t.Expiry = g.Expiry - at
		}
		if g.Unreleased() && g.Expiry < at {
			if t.Granted, g.Expiry = g.Granted-at, 0; g.Superseded {
				t.Taken = 0
			}
			g.Disown()
		}
	})
	return t
}

// noteMiss queues a miss. If it does not fit, only this proxy's knowledge counts.
func (j *Journal) noteMiss(c *Command, key, token []byte, held bool) {
	cmd, name, at := &Command{Client: c.Client, Kind: c.Kind, DB: c.DB, Read: c.Read}, bytes.Clone(key), j.grants.Time(c.Read)
	own := j.recall(grants.LockOf(c.DB, key, token), at)
	judge := func(others []lockTimes) {
		t := own
		for _, o := range others {
			t.Granted, t.Expiry, t.Released = max(t.Granted, o.Granted), max(t.Expiry, o.Expiry), max(t.Released, o.Released)
		}
		if t.Granted > t.Released && t.Expiry < 0 {
			what, text := overrunOf(held, slices.ContainsFunc(append(others, own), func(o lockTimes) bool { return t.Expiry < o.Taken && o.Taken <= 0 }))
			j.noteOverrun(cmd, name, &grants.Grant{Granted: at + t.Granted, Expiry: at + t.Expiry, Server: j.server}, what, text)
		}
	}
	j.missed.mu.Lock()
	defer j.missed.mu.Unlock()
	if len(j.missed.list) == maxMisses || len(key)+len(token) > maxMissSize {
		judge(nil)
	} else if j.missed.list = append(j.missed.list, miss{c.DB, name, bytes.Clone(token), at, judge}); len(j.missed.list) == 1 {
		time.AfterFunc(max(time.Until(j.missed.due), time.Millisecond), j.askAboutMisses)
	}
}

func (j *Journal) askAboutMisses() {
	j.missed.mu.Lock()
	list := j.missed.list
	j.missed.list, j.missed.due = nil, time.Now().Add(missInterval)
	j.missed.mu.Unlock()
	answers, _ := j.ask(note{Misses: list, Now: j.grants.Now()}, missPatience)
	for i := range list {
		var others []lockTimes
		for _, answer := range answers {
			if t, known := answer.Times[i]; known {
				others = append(others, t)
			}
		}
		list[i].judge(others)
	}
}
