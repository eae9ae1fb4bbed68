package status

import (
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"time"

	"redlock-proxy/internal/grants"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters"
)

// Only the proxy that a lock was taken through knows by whom. So whoever shows locks
// asks the other proxies, by a message over the masters that no client can hear. They
// look who holds these keys now, and answer with the clients that they granted them to.

// holding is who holds a lock.
type holding struct {
	Client string
	More   int           // further holders of a shared lock, through the same proxy
	Proxy  string        // that it was taken through; empty: this one
	Age    time.Duration // since it was granted, when a proxy answers; here it is …
	since  time.Time
}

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

// holder is who got a lock through this proxy lately, or what others said.
func (j *Journal) holder(db int, l *masters.SurveyedLock, others map[string]*holding) *holding {
	g := j.grants.Get(grants.Lock{Key: grants.HashKey(db, []byte(l.Key)), Token: l.Token})
	if l.NoString || g.Server != j.server {
		return others[l.Key]
	}
	h := &holding{Client: g.Addr + " (disconnected)", since: j.started.Add(g.Granted - j.grants.Time(j.started))}
	if c := j.cfg.Clients.Find(g.Client); c != nil {
		h.Client = who(c)
	}
	return h
}

// note is a message between proxies: a question, or the answer of one to it.
type note struct {
	ID      string // of the question
	DB      int
	Keys    [][]byte         // of the question
	Holders map[int]*holding // of the answer, by place in Keys
	Entries int              // asks for a Report with lists of this length
	Report  report           `json:",omitzero"`
	Misses  []miss           // asks for their Times
	Times   map[int]lockTimes
	Now     time.Duration // on the clock of the asking proxy's grants

	WantsProfile bool    `json:",omitzero"`
	Profile      profile `json:",omitzero"`
}

func (n note) Header() (id string, isQuestion bool) { return n.ID, n.Keys != nil }

const (
	mostAsked      = 500 // keys in a question
	answersAwaited = 200 * time.Millisecond
	reportPatience = 500 * time.Millisecond
)

// ask sends a question that names no keys.
func (j *Journal) ask(question note, patience time.Duration) (answers []note, complete bool) {
	if question.ID, question.Keys = rand.Text(), [][]byte{}; j.others != nil {
		answers, complete, _ = j.others.Ask(question, patience)
	}
	return answers, complete || j.others == nil
}

// holders returns the holders that a lock's token does not show: those of collections, and those
// that other proxies know. The locks were read after the given time.
func (j *Journal) holders(db int, locks []masters.SurveyedLock, read time.Time) map[string]*holding {
	var collections []string
	for i := range locks {
		if locks[i].NoString && locks[i].Agreed == masters.Majority {
			collections = append(collections, locks[i].Key)
		}
	}
	known, n := j.registerHolders(db, collections), note{ID: rand.Text(), DB: db}
	for i := range locks {
		if l := &locks[i]; len(n.Keys) < mostAsked && l.Agreed == masters.Majority && j.holder(db, l, known) == nil {
			n.Keys = append(n.Keys, []byte(l.Key))
		}
	}
	if len(n.Keys) == 0 {
		return known
	}
	answers, _, _ := j.others.Ask(n, answersAwaited)
	for _, answer := range answers {
		for place, h := range answer.Holders {
			if h == nil || place < 0 || place >= len(n.Keys) {
				continue
			}
			if h.since = time.Now().Add(-h.Age); h.since.Before(read) { // else it has just changed hands
				known[string(n.Keys[place])] = h
			}
		}
	}
	return known
}

// answer answers another proxy. For its keys, it looks who holds those that were granted here.
func (j *Journal) answer(question note) note {
	answer := note{ID: question.ID, Holders: make(map[int]*holding), Times: make(map[int]lockTimes)}
	for i, m := range question.Misses {
		if t := j.recall(grants.LockOf(m.DB, m.Key, m.Token), j.grants.Now()-(question.Now-m.At)); t != (lockTimes{never, never, never, never}) {
			answer.Times[i] = t
		}
	}
	if question.WantsProfile {
		answer.Profile = j.profile()
	}
	if question.Entries > 0 {
		answer.Report = j.report(question.Entries, ", through "+j.cfg.Name, nil)
	}
	if len(question.Keys) == 0 || !slices.Contains(j.cfg.Locks.Databases(), question.DB) {
		return answer
	}
	q, err := j.cfg.Locks.DB(question.DB)
	if err != nil {
		return answer
	}
	var unread sync.WaitGroup
	ops := make(map[int]*redlock.Op)
	for place, key := range question.Keys {
		if j.grants.HasKey(grants.HashKey(question.DB, key)) {
			unread.Add(1)
			ops[place] = &redlock.Op{Swap: redlock.Swap{Key: key}, Done: func(*redlock.Op) { unread.Done() }}
			q.Start(ops[place], 0)
		}
	}
	unread.Wait()
	var inRegister []string
	for _, op := range ops {
		if op.Outcome.Err == nil && op.Outcome.State.Kind != redlock.Text {
			inRegister = append(inRegister, string(op.Swap.Key))
		}
	}
	known := j.registerHolders(question.DB, inRegister)
	for place, op := range ops {
		q.Claim(op) // holds: nothing was granted
		q.Settle(op)
		held := masters.SurveyedLock{Key: string(op.Swap.Key), Token: grants.Hash(op.Outcome.State.Value)}
		if h := j.holder(question.DB, &held, known); h != nil && op.Outcome.Err == nil {
			h.Age, h.Proxy = time.Since(h.since), j.cfg.Name
			answer.Holders[place] = h
		}
	}
	return answer
}
