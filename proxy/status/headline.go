package status

import (
	"slices"
	"strings"
	"time"

	"redlock-proxy/internal/fault"
	"redlock-proxy/redlock/health"
)

// Notice describes a setting that leaves locks unprotected.
type Notice struct {
	Problem, Action string // complete sentences
}

// Headline is the health of the masters, followed by the hazards, lasting failures and the
// configuration's notices.
// A notice calls for action, but never makes the proxy unready.
func (j *Journal) Headline() health.Summary {
	h := j.cfg.Locks.Health()
	for _, n := range slices.Concat(j.hazards(), j.failingNotice(h.Tone), j.cfg.Notices) {
		h.Step = strings.TrimPrefix(h.Step, "Nothing to do.")
		h.Tone = max(h.Tone, health.Act)
		h.Sentence += " " + n.Problem
		h.Step = strings.TrimSpace(h.Step + " " + n.Action)
	}
	return h
}

func (j *Journal) hazards() []Notice {
	if j.cfg.Hazards == nil {
		return nil
	}
	patterns, backend := j.cfg.Hazards()
	return slices.DeleteFunc([]Notice{patterns, backend}, func(n Notice) bool { return n.Problem == "" })
}

// failingNotice says that commands keep failing, unless the tone already explains that.
func (j *Journal) failingNotice(tone health.Tone) []Notice {
	n, main := j.failing.notice(time.Now(), j.received.Load())
	if main == fault.Client || main == fault.NoQuorum && tone == health.NoLocks {
		return nil
	}
	return []Notice{n}
}
