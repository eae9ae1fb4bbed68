package status

import (
	"crypto/rand"
	"encoding/json"
	"math"
	"slices"
	"sync"
	"time"

	"redlock-proxy/internal/grants"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters"
	"redlock-proxy/redlock/pubsub"
)

// Only the proxy that a lock was taken through knows by whom. So whoever shows locks
// asks the other proxies, by a message over the masters that no client can hear. They
// look who holds these keys now, and answer with the clients that they granted them to.

// holding is who holds a lock.
type holding struct {
	Client string
	Proxy  string        // that it was taken through; empty: this one
	Age    time.Duration // since it was granted, when a proxy answers; here it is …
	since  time.Time
}

// text is for people; without a holder nobody knows it.
func (h *holding) text() string {
	switch {
	case h == nil:
		return "unknown"
	case h.Proxy != "":
		return h.Client + ", through " + h.Proxy
	}
	return h.Client
}

// holder is who got a lock through this proxy lately, or what others said.
func (j *Journal) holder(db int, l *masters.SurveyedLock, others map[string]*holding) *holding {
	g := j.grants.Get(grants.Lock{Key: grants.HashKey(db, []byte(l.Key)), Token: l.Token})
	if g.Server != j.server {
		return others[l.Key]
	}
	h := &holding{Client: "a disconnected client", since: j.started.Add(g.Granted - j.grants.Time(j.started))}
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
}

var holdersTopic = pubsub.Topic{Name: "redlock-proxy:holders", Shard: true}

const (
	mostAsked      = 500 // keys in a question
	mostAnswers    = 100
	answersAwaited = 200 * time.Millisecond
)

// others are the other proxies on the same masters.
type others struct {
	journal *Journal

	mu    sync.Mutex
	asked map[string]chan *note // where answers go, by the question's ID
}

func newOthers(j *Journal) *others {
	o := &others{journal: j, asked: make(map[string]chan *note)}
	if j.cfg.Locks != nil {
		j.cfg.Locks.Bus().Subscribe(holdersTopic, o.hear)
	}
	return o
}

// holders returns who holds those of some locks, which were read since a moment, that
// were not taken through this proxy, as far as the others know.
func (o *others) holders(db int, locks []masters.SurveyedLock, read time.Time) map[string]*holding {
	known, n := make(map[string]*holding), note{ID: rand.Text(), DB: db}
	for i := range locks {
		if l := &locks[i]; len(n.Keys) < mostAsked && l.Agreed == masters.Majority && !l.NoString && o.journal.holder(db, l, nil) == nil {
			n.Keys = append(n.Keys, []byte(l.Key))
		}
	}
	if len(n.Keys) == 0 {
		return known
	}
	for _, answer := range o.ask(&n) {
		for place, h := range answer.Holders {
			if h.since = time.Now().Add(-h.Age); place < len(n.Keys) && h.since.Before(read) { // else it has just changed hands
				known[string(n.Keys[place])] = h
			}
		}
	}
	return known
}

// ask returns what the other proxies answer in time.
func (o *others) ask(question *note) (all []*note) {
	answers, heard := make(chan *note, mostAnswers), make(chan int64, 1)
	o.mu.Lock()
	o.asked[question.ID] = answers
	o.mu.Unlock()
	o.tell(question, func(receivers int64, _ error) { heard <- receivers })
	late := time.After(answersAwaited)
	for most := math.MaxInt; len(all) < most; {
		select {
		case n := <-heard:
			most = int(n) - 1 // this proxy hears it, too
		case a := <-answers:
			all = append(all, a)
		case <-late:
			most = 0
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.asked, question.ID)
	return all
}

func (o *others) tell(n *note, done func(receivers int64, err error)) {
	text, _ := json.Marshal(n) // it has nothing that could fail
	o.journal.cfg.Locks.Bus().Tell(holdersTopic.Name, string(text), done)
}

// hear takes a note of any proxy.
func (o *others) hear(m *pubsub.Message) {
	var n note
	if json.Unmarshal([]byte(m.Payload), &n) != nil {
		return // of a later version
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	switch answers := o.asked[n.ID]; {
	case answers == nil && n.Keys != nil:
		go o.answer(&n)
	case answers != nil && n.Keys == nil:
		select {
		case answers <- &n:
		default:
		}
	}
}

// answer looks who holds the keys that were granted here.
func (o *others) answer(question *note) {
	j, answer := o.journal, note{ID: question.ID, Holders: make(map[int]*holding)}
	defer func() { o.tell(&answer, func(int64, error) {}) }()
	if !slices.Contains(j.cfg.Locks.Databases(), question.DB) {
		return
	}
	q, err := j.cfg.Locks.DB(question.DB)
	if err != nil {
		return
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
	for place, op := range ops {
		q.Claim(op) // holds: nothing was granted
		q.Settle(op)
		held := masters.SurveyedLock{Key: string(op.Swap.Key), Token: grants.Hash(op.Outcome.State.Value)}
		if h := j.holder(question.DB, &held, nil); h != nil && op.Outcome.Err == nil {
			h.Age, h.Proxy = time.Since(h.since), j.cfg.Name
			answer.Holders[place] = h
		}
	}
}
