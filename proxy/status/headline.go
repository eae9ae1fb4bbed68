package status

import (
	"slices"
	"strings"

	"redlock-proxy/redlock/health"
)

// Notice describes a setting that leaves locks unprotected.
type Notice struct {
	Problem, Action string // complete sentences
}

// Headline is the health of the masters, followed by the hazards and the configuration's notices.
// A notice calls for action, but never makes the proxy unready.
func (j *Journal) Headline() health.Summary {
	h := j.cfg.Locks.Health()
	for _, n := range append(j.hazards(), j.cfg.Notices...) {
		if h.Tone == health.Works {
			h.Step = ""
		}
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
