package status

import (
	"bytes"
	"sync"
	"time"

	"redlock-proxy/internal/grants"
	"redlock-proxy/redlock"
)

// A Redlock library that has several proxies as its masters is denied by its own first vote.
// Each proxy but the first sees one connection do this:
//
//  1. Its acquire finds the lock held with its own token.
//  2. It releases that token, and finds that it has already done so through another address.
//
// Clients that share a constant token do the first all the time, and can do the second by
// chance. So the hint needs several different tokens.

const (
	ownVoteSlots  = 256
	ownVoteWindow = 10 * time.Minute
	adviceForOwn  = "configure the library with one address (a proxy, a load balancer or Sentinel); the proxy runs Redlock on the masters"
	ownVoteText   = "a Redlock library seems to use several proxies of this quorum as its masters, so its first vote denies its others"
)

// ownVotes recognizes that sequence.
type ownVotes struct {
	mu     sync.Mutex
	denied [ownVoteSlots]ownVote // after step 1; a collision forgets the older one
	last   [2]ownVote            // the latest with different tokens that reached step 2
}

type ownVote struct {
	lock   grants.Lock
	client int64
	at     time.Time
}

func (o *ownVotes) slot(v ownVote) *ownVote {
	return &o.denied[(v.lock.Key^v.lock.Token)%ownVoteSlots]
}

func (o *ownVotes) deny(v ownVote) {
	o.mu.Lock()
	defer o.mu.Unlock()
	*o.slot(v) = v
}

// miss notes a release that found no lock, and reports whether the hint is due.
func (o *ownVotes) miss(v ownVote) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	denied := o.slot(v)
	if denied.lock != v.lock || denied.client != v.client {
		return false
	}
	*denied = ownVote{}
	if v.lock.Token == o.last[0].lock.Token || v.lock.Token == o.last[1].lock.Token {
		return false
	}
	oldest := o.last[1].at
	o.last = [2]ownVote{v, o.last[0]}
	return v.at.Sub(oldest) < ownVoteWindow
}

// noteOwnVote examines one operation of a command.
func (j *Journal) noteOwnVote(c *Command, swap *redlock.Swap, out *redlock.Outcome, now time.Time) {
	if out.Applied || out.Err != nil {
		return
	}
	vote := func(token []byte) ownVote { return ownVote{grants.LockOf(c.DB, swap.Key, token), c.Client.ID(), now} }
	switch {
	case swap.Absent.Effect == redlock.Set && out.State.Kind == redlock.Text && bytes.Equal(out.State.Value, swap.Absent.Value):
		j.ownVotes.deny(vote(swap.Absent.Value))
	case swap.HasToken && swap.Mine.Effect == redlock.Delete && j.ownVotes.miss(vote(swap.Token)):
		j.Hint(c.Client, "acquire", ownVoteText+"; "+adviceForOwn)
		j.tell(c.Client, "own vote", misusePause, ownVoteText, "what_to_do", adviceForOwn)
	}
}
