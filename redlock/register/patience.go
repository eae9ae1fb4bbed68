package register

import (
	"time"

	"redlock-proxy/redlock"
)

// This file decides how long operations go on.

// patience is how long a turn goes on without a quorum that answers. A write outlasts a stall,
// because it may be a release.
func (t *turn) patience() time.Duration {
	times := t.r.times
	switch down, unknown := !t.r.quorum.ExpectsQuorum(), len(t.tried) > 0; {
	case down && unknown:
		return times.RegisterOutage()
	case down:
		return times.KnownOutage()
	case unknown, !t.onlyReads() && !t.heals() && !t.r.Off.Retried:
		return redlock.MaxLife // until its operations are due
	}
	return times.Command()
}

// overdueAfterPause reports whether a write has become too old in a pause of the proxy's
// machine, which Clock does not count. Its client may have moved on: a release could then
// delete the next holder of a shared token.
func (t *turn) overdueAfterPause() bool {
	op := t.ops[t.told]
	paused := t.r.Paused() - op.paused
	return paused > 0 && t.r.Clock.Now()+paused >= op.began+t.r.times.RegisterOutage() && !t.onlyReads() && !t.r.Off.Paused
}

// awaitRivals postpones the deadlines of the group's operations after a quorum has answered for
// a rival. On slow masters, a few of its turns would use up their time. A write that may have
// taken effect gets no more than the usual time, within which its record is certain to last.
func (t *turn) awaitRivals(now time.Duration) {
	r := t.r
	limit := r.times.Outbid(r.writes.Slowest())
	if limit <= r.times.RegisterOp() || !t.freezes || t.heals() || t.ops[0].late != nil {
		return
	}
	postpone := func(ops []*Op, from time.Duration) {
		for _, op := range ops {
			if now < op.due {
				op.due = max(op.due, min(from+r.times.RegisterOp(), op.began+limit))
			}
		}
	}
	from := now
	if len(t.tried) > 0 {
		from = t.tried[0].began
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	postpone(t.ops[t.told:], from)
	postpone(r.groups[string(t.group)].waiting, now)
}
