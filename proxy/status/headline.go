package status

import (
	"strings"

	"redlock-proxy/redlock/health"
)

// Notice describes a setting that leaves locks unprotected.
type Notice struct {
	Problem, Action string // complete sentences
}

// Headline is the health of the masters, followed by the configuration's notices.
// A notice calls for action, but never makes the proxy unready.
func (j *Journal) Headline() health.Summary {
	h := j.cfg.Locks.Health()
	for _, n := range j.cfg.Notices {
		if h.Tone == health.Works {
			h.Step = ""
		}
		h.Tone = max(h.Tone, health.Act)
		h.Sentence += " " + n.Problem
		h.Step = strings.TrimSpace(h.Step + " " + n.Action)
	}
	return h
}
