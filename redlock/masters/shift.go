package masters

import (
	"context"
	_ "embed"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"redlock-proxy/redlock/membership"
)

// A master whose clock stepped forward by at most d has lost nothing but d of each key's
// lifetime. If too few masters vote for a resync, one pass adds d to every expiry. A key that
// expired before the pass reached it was due within d, so the master may vote d after the pass.

const (
	// maxShift is the largest step that is compensated. A larger one is more likely another
	// master's unset clock, and would keep every lock alive for years.
	maxShift = 24 * time.Hour
	// shiftMargin, in milliseconds, lets one pass satisfy proxies whose measurements differ.
	shiftMargin = 10
)

//go:embed shift.lua
var shiftScript string

// shiftKey holds the progress of the pass.
func shiftKey(quorum string) string { return membership.OwnKey(quorum, "shift") }

// clockStep bounds the sum of a master's forward steps since an admission.
type clockStep struct {
	from   membership.Admission
	most   time.Duration
	reason string // voteCheck.stepped after the last step; any other loss replaces that
}

// onlyStep returns the steps, if they are all that ended the master's vote.
func (v *voteCheck) onlyStep() (clockStep, bool) {
	return v.movement.step, v.stepped != "" && v.stepped == v.movement.step.reason
}

// steppedForward ends the master's vote for an observed step. u.mu is held.
func (u *upstream) steppedForward(estimate, most time.Duration) {
	v := u.check
	step, only := v.onlyStep()
	if v.stepped == "" {
		step, only = clockStep{from: v.movement.admitted}, true
	}
	u.forget(fmt.Sprintf("clock stepped by %v", estimate.Round(time.Millisecond/10)), v.movement.last, 0)
	if v.movement.step = (clockStep{}); only {
		v.movement.step = clockStep{step.from, step.most + most, v.stepped}
	}
}

// continues reports whether the admission `from` is of this incarnation, and `to` follows it with
// no readmission in between. Withdrawing a vote and claiming it back take one serial each.
func continues(from, to membership.Admission, id membership.Identity) bool {
	return from.Identity == id.String() && (to == from || to.Identity != from.Identity && to.Serial > from.Serial && to.Serial <= from.Serial+2)
}

// shift is a request to postpone a master's expiries.
type shift struct {
	record string               // the membership record by which the master has no vote
	loss   membership.Admission // its own admission in that record
	by     time.Duration
}

// neededShift returns the shift that repairs a master, or false if it may have lost more than time.
func (p *peer) neededShift() (shift, bool) {
	u, f := p.u, p.conn.facts
	u.mu.Lock()
	defer u.mu.Unlock()
	step, only := u.check.onlyStep()
	r, err := u.config.Parse(u.raw)
	if !only || err != nil || u.evicted > 0 || step.most > maxShift {
		return shift{}, false
	}
	if r.Own() != u.claim || r.Own() == step.from || slices.ContainsFunc(r.Admitted, membership.Admission.Leaves) {
		return shift{}, false // a membership change may need a real resync
	}
	loaded, err := u.config.Parse(f.end.record)
	persisted := err == nil && f.durable && loaded.Own() == step.from && r.Own().Serial == step.from.Serial+1
	return shift{string(u.raw), r.Own(), step.most}, persisted || continues(step.from, r.Own(), f.id)
}

// compensation is the result of a completed pass.
type compensation struct {
	by    time.Duration // added to every expiry
	until time.Duration // Clock time at which the master may vote; 0 if there was no pass
}

// compensate completes the pass, if that lets the master vote before the max-expiry watermark.
// It is repeated during the wait, because another proxy may have seen a larger step.
func (s *reconciler) compensate(ctx context.Context, to *peer, r *restoration) error {
	need, ok := to.neededShift()
	if !ok || r.shifted.until == 0 && r.until > 0 && s.clock.Now()+need.by >= r.until {
		r.shifted = compensation{}
		return nil
	}
	for {
		by, err := to.io().shift(ctx, need)
		switch {
		case err != nil:
			return err
		case by == 0:
			r.shifted = compensation{}
			s.progress(r, membership.Outwaits, "postponing its expiries")
			continue
		case by != r.shifted.by:
			r.shifted = compensation{by, s.clock.Now() + by + s.drift(by)}
		}
		return nil
	}
}

func (s serverIO) shift(ctx context.Context, need shift) (time.Duration, error) {
	name := s.u.config.Name
	added, err := s.do(ctx, "EVAL", withGrants(name, shiftScript), "2", membership.RecordKey(name), shiftKey(name),
		need.record, fmt.Sprint(need.loss), strconv.FormatInt(need.by.Milliseconds()+1, 10),
		strconv.Itoa(shiftMargin), strconv.Itoa(readNames), strconv.Itoa(markerLife)).AsInt64()
	if err != nil && strings.HasPrefix(err.Error(), "ADMITTED") {
		err = errAdmitted
	}
	return time.Duration(added) * time.Millisecond, err
}
