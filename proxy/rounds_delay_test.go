package proxy

import (
	"time"

	"redlock-proxy/redlock"
)

// delayedVotes delays the outcome of each Redlock operation.
type delayedVotes struct {
	quorum
	delay func() time.Duration
}

func (q delayedVotes) Start(op *redlock.Op, deadline time.Duration) {
	done := op.Done
	op.Done = func(op *redlock.Op) {
		op.Done = done
		time.AfterFunc(q.delay(), func() { done(op) })
	}
	q.quorum.Start(op, deadline)
}

func (c roundCounter) delayVotes(delay func() time.Duration) {
	c.wrapQuorum(func(q quorum) quorum { return delayedVotes{q, delay} })
}

// wrapQuorum must precede the first command.
func (c roundCounter) wrapQuorum(wrap func(quorum) quorum) {
	open := c.s.engine.Quorum
	c.s.engine.Quorum = func(db int) (quorum, error) {
		q, err := open(db)
		return wrap(q), err
	}
}

// slowReleases keeps each release undecided for a millisecond.
type slowReleases struct{ quorum }

func (q slowReleases) Start(op *redlock.Op, deadline time.Duration) {
	if op.Swap.Mine.Effect == redlock.Delete {
		time.AfterFunc(time.Millisecond, func() { q.quorum.Start(op, deadline) })
	} else {
		q.quorum.Start(op, deadline)
	}
}

func (c roundCounter) delayReleases() {
	c.wrapQuorum(func(q quorum) quorum { return slowReleases{q} })
}
