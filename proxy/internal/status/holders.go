package status

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"redlock-proxy/internal/grants"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters"
)

// The masters do not store who holds a lock. Each proxy remembers the client that last acquired or
// extended it there as its owner. A proxy that lists locks asks the others, and shows the latest.

// holding is what one proxy knows about the holder of a lock.
type holding struct {
	Client string
	More   int    // further holders of a shared lock
	Proxy  string // that the client uses; empty for this one
	Owner  string // the mask of its token

	Age     time.Duration // since the grant, at the time of an answer
	AtLeast bool          // the proxy has not seen the grant, so Age counts from its first extension
	Renewed time.Duration // from the start of Age to the client's last extension

	since time.Time // the start of Age; zero if only the token names the holder
}

func (h *holding) lastSeen() time.Time { return h.since.Add(h.Renewed) }

// text is for people; without a holder nobody knows it.
func (h *holding) text() string {
	if h == nil {
		return "unknown"
	}
	text := h.Client
	if h.More > 0 {
		text += fmt.Sprintf(" and %d more", h.More)
	}
	if h.Proxy != "" {
		text += ", through " + h.Proxy
	}
	return text
}

// age returns for how long the lock has been held, or "" if that is unknown.
func (h *holding) age(now time.Time) string {
	switch {
	case h == nil, h.since.IsZero():
		return ""
	case h.AtLeast:
		return ">" + wholeSeconds(now.Sub(h.since))
	}
	return wholeSeconds(now.Sub(h.since))
}

// merge returns the holder that was seen last. The other proxy may have seen its grant.
func merge(a, b *holding) *holding {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	if b.lastSeen().After(a.lastSeen()) {
		a, b = b, a
	}
	merged := *a
	merged.More = max(a.More, b.More)
	if a.Owner != b.Owner && a.Owner != "" && b.Owner != "" {
		merged.More = max(merged.More, 1)
	} else if b.datesBetterThan(a) {
		merged.since, merged.AtLeast, merged.Renewed = b.since, b.AtLeast, a.lastSeen().Sub(b.since)
	}
	return &merged
}

// datesBetterThan compares the ages that two proxies have for one owner.
func (h *holding) datesBetterThan(other *holding) bool {
	switch {
	case h.AtLeast != other.AtLeast:
		return other.AtLeast
	case h.AtLeast:
		return h.since.Before(other.since)
	}
	return h.since.After(other.since) // the owner has released the lock, and acquired it again
}

// localHolder returns who last acquired or extended a lock through this proxy, or nil.
func (j *Journal) localHolder(lock grants.Lock) *holding {
	g := j.grants.Get(lock)
	if g.Holder == nil {
		return nil
	}
	return &holding{
		Client: g.Holder.String(), AtLeast: g.Client == 0, Renewed: g.Renewed - g.Granted,
		since: j.started.Add(g.Granted - j.grants.Time(j.started)),
	}
}

// lockList is a survey with its tokens and holders.
type lockList struct {
	masters.Survey
	db      int
	began   time.Time
	tokens  map[uint64]shownToken // by [masters.SurveyedLock.Token]
	holders map[string]*holding   // by key
}

// listLocks surveys a database, and adds the holders that this proxy knows.
func (j *Journal) listLocks(ctx context.Context, db int, f masters.KeyFilter, limit int) (lockList, error) {
	began, tokens := time.Now(), j.newTokens()
	survey, err := j.cfg.Locks.Survey(ctx, db, f, limit, tokens.mark)
	list := lockList{Survey: survey, db: db, began: began, tokens: tokens.collected(), holders: make(map[string]*holding)}
	for _, l := range survey.Locks {
		if h := j.localHolder(grants.Lock{Key: grants.HashKey(db, []byte(l.Key)), Token: l.Token}); h != nil && !l.NoString {
			h.Owner = list.tokens[l.Token].mask
			list.holders[l.Key] = h
		}
	}
	return list, err
}

// completeHolders adds the holders of collections, and what the other proxies and the tokens tell.
func (j *Journal) completeHolders(list *lockList) {
	var held, collections []string
	for _, l := range list.Locks {
		if l.Agreed != masters.Majority {
			continue
		}
		if held = append(held, l.Key); l.NoString {
			collections = append(collections, l.Key)
		}
	}
	j.addRegisterHolders(list.holders, list.db, collections)
	j.askAboutHolders(list, held)
	for _, l := range list.Locks {
		switch runner, h := list.tokens[l.Token].runner, list.holders[l.Key]; {
		case runner == "":
		case h == nil:
			list.holders[l.Key] = &holding{Client: runner}
		case !strings.Contains(h.Client, runner): // its user may not run CLIENT SETNAME
			h.Client = runner + " at " + h.Client
		}
	}
}

// askAboutHolders merges the other proxies' holders of some keys into a list. If the keys are too many
// for a question, those without a holder come first.
func (j *Journal) askAboutHolders(list *lockList, keys []string) {
	var unknown, known [][]byte
	for _, key := range keys {
		if list.holders[key] == nil {
			unknown = append(unknown, []byte(key))
		} else {
			known = append(known, []byte(key))
		}
	}
	asked := append(unknown, known...)[:min(len(keys), mostAsked)]
	if len(asked) == 0 {
		return
	}
	question := note{ID: rand.Text(), DB: list.db, Keys: asked}
	_, _ = j.others.AskEach(question, answersAwaited, func(answer note) { // a silent proxy's holders stay unknown
		for i, h := range answer.Holders {
			if h == nil || i < 0 || i >= len(asked) {
				continue
			}
			if h.since = time.Now().Add(-h.Age); h.since.Before(list.began) { // else it has just changed hands
				list.holders[string(asked[i])] = merge(list.holders[string(asked[i])], h)
			}
		}
	})
}

// answerHolders reads the keys that this proxy has seen, and returns their holders by index.
func (j *Journal) answerHolders(db int, keys [][]byte) map[int]*holding {
	if len(keys) == 0 || !slices.Contains(j.cfg.Locks.Databases(), db) {
		return nil
	}
	q, err := j.cfg.Locks.DB(db)
	if err != nil {
		return nil
	}
	var unread sync.WaitGroup
	ops := make(map[int]*redlock.Op)
	for i, key := range keys {
		if j.grants.HasKey(grants.HashKey(db, key)) {
			unread.Add(1)
			ops[i] = &redlock.Op{Swap: redlock.Swap{Key: key}, Done: func(*redlock.Op) { unread.Done() }}
			q.Start(ops[i], 0)
		}
	}
	unread.Wait()
	known, masker := make(map[string]*holding), j.masker()
	var inRegister []string
	for _, op := range ops {
		q.Claim(op) // holds: nothing was granted
		q.Settle(op)
		switch key, state := op.Swap.Key, &op.Outcome.State; {
		case op.Outcome.Err != nil:
		case state.Kind == redlock.Text:
			known[string(key)] = j.oldestHolder(db, key, [][]byte{state.Value}, masker)
		default:
			inRegister = append(inRegister, string(key))
		}
	}
	j.addRegisterHolders(known, db, inRegister)
	holders := make(map[int]*holding)
	for i := range ops {
		if h := known[string(keys[i])]; h != nil {
			h.Age, h.Proxy = time.Since(h.since), j.cfg.Name
			holders[i] = h
		}
	}
	return holders
}
