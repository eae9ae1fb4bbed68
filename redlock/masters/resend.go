package masters

import (
	"bytes"
	"slices"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/abstain"
	"redlock-proxy/redlock/register/acceptor"
)

// A master skips a call if it has forgotten the script, or if the call was combined with
// one whose key the proxy's user may not touch. Such a call is sent again, unless that
// would reorder it with a later call on the same key. Later calls may be in flight, so
// the worker sends nothing until all of them are answered.

const reasonNoPermission = "NOPERM"

// skippedCall is a call that waits to be resent, with the answer it gets if it cannot be.
type skippedCall struct {
	call   *redlock.Call
	answer redlock.Answer
}

func isSkipped(a *redlock.Answer) bool {
	return a.ReasonKind == abstain.Combined || a.ReasonKind == abstain.NoScript
}

// withholdSkipped takes the skipped calls out of a flight. It adds to the flight the
// withheld calls that one of its own has overtaken.
func (w *worker) withholdSkipped(f *flight) {
	w.mu.Lock()
	defer w.mu.Unlock()
	first := 0
	for len(w.skipped) == 0 && first < len(f.answers) && !isSkipped(&f.answers[first]) {
		first++
	}
	calls, answers := slices.Clone(f.calls[first:]), slices.Clone(f.answers[first:])
	clear(f.calls[first:])
	f.calls, f.answers = f.calls[:first], f.answers[:first]
	for i, c := range calls {
		a := answers[i]
		resend := isSkipped(&a) && !f.reloads // otherwise loading the scripts does not help
		if a.ReasonKind == abstain.Combined {
			resend, a.ReasonKind = true, abstain.NoPermission
		}
		if resend {
			w.skipped = append(w.skipped, skippedCall{c, a})
			continue
		}
		w.skipped = slices.DeleteFunc(w.skipped, func(s skippedCall) bool {
			overtaken := shareKey(s.call, c)
			if overtaken {
				f.calls, f.answers = append(f.calls, s.call), append(f.answers, s.answer)
			}
			return overtaken
		})
		f.calls, f.answers = append(f.calls, c), append(f.answers, a)
	}
}

// requeueSkipped puts the withheld calls at the head of the queue. w.mu is held.
func (w *worker) requeueSkipped() {
	if len(w.skipped) == 0 {
		return
	}
	calls := make([]*redlock.Call, len(w.skipped))
	for i, s := range w.skipped {
		calls[i] = s.call
	}
	w.skipped = nil
	w.queue.prepend(calls)
}

// shareKey reports whether two calls have a key in common.
func shareKey(a, b *redlock.Call) bool {
	return hasKey(a, func(x []byte) bool {
		return hasKey(b, func(y []byte) bool { return bytes.Equal(x, y) })
	})
}

func hasKey(c *redlock.Call, match func([]byte) bool) bool {
	for k := range c.Table.Keys() {
		if match(c.Table.Part(k).Key) {
			return true
		}
	}
	return c.Step != nil && slices.ContainsFunc(c.Step.Keys, func(k acceptor.Key) bool { return match(k.Name) })
}
