package data

import (
	"cmp"
	"time"

	"redlock-proxy/internal/finding"
	"redlock-proxy/redlock/health"
)

// strayWarningTime is how long an unprotected lock remains a finding.
const strayWarningTime = time.Hour

// Findings returns what the data backend contributes to [health.NewVerdict].
func (r *Redis) Findings() []health.Finding {
	return []health.Finding{r.stateFinding(), r.strays.finding()}
}

func (r *Redis) stateFinding() health.Finding {
	line, up := r.State()
	if up {
		return health.Finding{}
	}
	f := health.Finding{Name: finding.DataBackend, Severity: health.Warning, Problem: line, Action: finding.RestoreBackend}
	if r.rejection() != nil {
		f.Action = "Correct --data."
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	f.State = cmp.Or(r.problem, f.Action)
	return f
}

func (s *strays) finding() health.Finding {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.uses.total == 0 || time.Since(s.last) > strayWarningTime {
		return health.Finding{}
	}
	return health.Finding{
		Name: finding.UnprotectedLocks, Severity: health.Warning, Quiet: true,
		Problem: "Keys outside --lock-keys were used like locks in the last hour.",
		Action:  "Run redlock-proxy advise. If it says to leave these keys on the backend, or they are not locks, list them in --data-keys to end this warning.",
	}
}
