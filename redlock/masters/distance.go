package masters

import (
	"fmt"
	"time"

	"redlock-proxy/redlock/health"
)

// RoundTrip tells the quorum how far away the master is, and whether to expect its vote.
func (u *upstream) RoundTrip() (d time.Duration, responsive bool) {
	return u.roundTrip.get(), !u.unresponsive.Load() && !u.refusing.Load()
}

// withDistanceWarning adds to a summary that the masters are too far for the op timeout.
// An acquire has nine tenths of it. Counters, collections and some releases take two rounds.
func withDistanceWarning(h health.Summary, roundTrip, timeout time.Duration) health.Summary {
	usable := timeout * 9 / 10
	if h.Tone == health.NoLocks || 2*roundTrip < usable {
		return h
	}
	const unit = 100 * time.Millisecond
	problem := fmt.Sprintf("the round trip to a majority of masters is %v, too long for --op-timeout %v.", roundTrip.Round(time.Millisecond), timeout)
	step := fmt.Sprintf("Set --op-timeout to %v on every proxy.", (4*roundTrip + unit - 1).Truncate(unit))
	if h.Tone == health.Act {
		step += " " + h.Step
	}
	if roundTrip >= usable {
		return health.Summary{Tone: health.NoLocks, Sentence: "No locks available: " + problem, Step: step, Ready: roundTrip < timeout}
	}
	h.Tone, h.Sentence, h.Step = health.Act, h.Sentence+" Commands that take two rounds can fail: "+problem, step
	return h
}
