package masters

import (
	"time"

	"redlock-proxy/internal/finding"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/membership"
)

// A proxy of release 9b7504e ignores the format number of the membership record and writes
// the record back without the migration phase. Package membership restores the phase; this
// file reports that it has to.

const (
	legacyProblem = "A proxy of release 0.1.0 keeps removing the migration phase and can grant a lock that is already held."
	legacyRemedy  = "Stop that proxy before you restart any other."

	// legacyRewrites is how many rewrites prove that such a proxy is running. The first may
	// replace a record that it left long ago, and a stale read may repeat that write.
	legacyRewrites = 3
	// legacyQuiet is the time without a rewrite after which the proxy is considered gone.
	legacyQuiet = 10 * time.Second
)

// phaseRewrites counts consecutive writes of a phase over a record without a format number.
type phaseRewrites struct {
	count int
	last  time.Duration // Clock time
}

func (p *phaseRewrites) add(now time.Duration) {
	if now-p.last > legacyQuiet {
		p.count = 0
	}
	p.count, p.last = p.count+1, now
}

func (p *phaseRewrites) ongoing(now time.Duration) bool {
	return p.count >= legacyRewrites && now-p.last <= legacyQuiet
}

// noteRewrite counts a write of the record if it restored the phase.
func (u *upstream) noteRewrite(before, after []byte) {
	if r, err := membership.ParseRecord(before, u.config.Name); err != nil || r.Format != 0 {
		return
	}
	if r, err := membership.ParseRecord(after, u.config.Name); err != nil || r.Phase == 0 {
		return
	}
	u.mu.Lock()
	u.rewrites.add(u.clock.Now())
	u.mu.Unlock()
}

// legacyFinding reports the old proxy while it interferes with a migration.
func legacyFinding(masters []*upstream) health.Finding {
	if namesWhere(masters, func(s upstreamState) bool { return s.legacy }) == nil {
		return health.Finding{}
	}
	return health.Finding{Name: finding.PhaseRemoved, Severity: health.Unsafe, Problem: legacyProblem, Action: legacyRemedy}
}
