package register

import (
	"bytes"
	"slices"
	"time"
)

// discardUnseen removes the copies that only late answers to a Prepare showed. A quorum froze
// their keys without them, so they hold no lock. Left on the slowest master, where no turn sees
// them, they would make their keys undecided as soon as another master fails.
func (rd *round) discardUnseen() {
	r, unseen := rd.t.r, rd.unseen()
	if len(unseen) == 0 || r.Off.Unseen {
		return
	}
	trusted := rd.began + time.Duration(r.leastLife()/2)*time.Millisecond // the keys are frozen for longer
	// A release that is under way still counts these copies.
	r.Clock.AfterFunc(r.times.TwoRounds(), func() {
		for i := 0; i < len(unseen) && r.Clock.Now() < trusted; i++ {
			r.quorum.Discard(unseen[i].Grant)
		}
	})
}

// fetchUnseen repeats the Prepare of a cleanup if a late answer has withheld its copies.
func (rd *round) fetchUnseen() {
	t, size := rd.t, 0
	for i := range rd.replies {
		size = max(size, rd.replies[i].withheld)
	}
	if size == 0 {
		return
	}
	t.mu.Lock()
	cleanup, late := t.ops[0], !t.whole
	t.mu.Unlock()
	if cleanup.Alone && late {
		t.r.Do(&Op{
			Group: t.group, Keys: cleanup.Keys, Alone: true, fetches: size,
			Run: func([]byte, time.Duration) Result { return Result{} }, Done: func(Result, error) {},
		})
	}
}

func (rd *round) unseen() []Grant {
	if !slices.ContainsFunc(rd.replies, func(a reply) bool { return a.Step != nil && len(a.Step.Copies) > 0 }) {
		return nil
	}
	rd.t.mu.Lock()
	defer rd.t.mu.Unlock()
	if rd.seen == nil || rd.seen.undecided() {
		return nil
	}
	return slices.DeleteFunc(rd.view().Grants, func(g Grant) bool {
		return slices.ContainsFunc(rd.seen.Grants, func(seen Grant) bool {
			return bytes.Equal(seen.Key, g.Key) && bytes.Equal(seen.Token, g.Token) && seen.ID.Matches(g.ID)
		})
	})
}
