package status

import (
	"crypto/rand"
	"time"

	"redlock-proxy/internal/grants"
)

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

// answer answers another proxy.
func (j *Journal) answer(question note) note {
	answer := note{ID: question.ID, Times: make(map[int]lockTimes)}
	for i, m := range question.Misses {
		if t := j.recall(grants.LockOf(m.DB, m.Key, m.Token), j.grants.Now()-(question.Now-m.At)); t != (lockTimes{never, never, never, never}) {
			answer.Times[i] = t
		}
	}
	if question.Entries > 0 {
		answer.Report = j.report(question.Entries, ", through "+j.cfg.Name, nil)
	}
	if question.WantsProfile {
		answer.Profile = j.profile()
	}
	answer.Holders = j.answerHolders(question.DB, question.Keys)
	return answer
}
