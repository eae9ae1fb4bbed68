package status

import (
	"cmp"
	"strings"
	"time"

	"redlock-proxy/internal/fault"
	"redlock-proxy/internal/finding"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/membership"
)

// Notice describes a setting that leaves locks unprotected.
type Notice struct {
	Problem, Action string // complete sentences
}

// finding returns the zero finding for the zero notice.
func (n Notice) finding(name string, severity health.Severity) health.Finding {
	if n.Problem == "" {
		return health.Finding{}
	}
	return health.Finding{Name: name, Severity: severity, Problem: n.Problem, Action: n.Action, State: n.Action}
}

// Migration knows where locks are; *moving.Moves implements it.
type Migration interface {
	PhaseName() string
	// AddFindings completes the masters' findings, which it may modify.
	AddFindings(masters []health.Finding) []health.Finding
}

// Headline summarizes [Journal.Verdict].
func (j *Journal) Headline() health.Summary { return j.Verdict().Summary() }

// Verdict collects the findings of all components. Every report of health derives from it.
func (j *Journal) Verdict() health.Verdict {
	var findings []health.Finding
	var refusing []string
	if j.cfg.Locks != nil {
		findings, refusing = j.cfg.Locks.Findings(), j.cfg.Locks.Bus().Refusals()
	}
	if j.cfg.Migration != nil {
		findings = j.cfg.Migration.AddFindings(findings)
	}
	if j.cfg.Hazards != nil {
		patterns, backend := j.cfg.Hazards()
		findings = append(findings, patterns.finding(finding.LockKeysDiffer, health.Unsafe), backend.finding(finding.LockKeysOnBackend, health.Unsafe))
	}
	if j.cfg.DataBus != nil {
		refusing = append(refusing, j.cfg.DataBus.Refusals()...)
	}
	if refusing != nil {
		n := Notice{"Subscriptions are refused by " + strings.Join(refusing, ", ") + ".", "For OOM, free memory or raise maxmemory; for NOPERM, grant the channels."}
		findings = append(findings, n.finding(finding.Subscriptions, health.Warning))
	}
	verdict := health.NewVerdict(append(findings, j.failingFinding(findings), j.largest.finding(), j.configurationFinding())...)
	j.readiness.observe(verdict.Severity() < health.Outage)
	return verdict
}

// failingFinding says that commands keep failing, unless an outage already explains that.
func (j *Journal) failingFinding(others health.Verdict) health.Finding {
	noLocks := others.Severity() >= health.NoNewLocks
	j.failing.noteOutages([fault.Counted]bool{
		fault.NoQuorum: noLocks || others.Has(finding.Database), fault.Migration: noLocks, fault.Backend: others.Has(finding.DataBackend),
	})
	n, main := j.failing.notice(time.Now(), j.received.Load())
	if (main == fault.NoQuorum || main == fault.Migration) && noLocks {
		return health.Finding{}
	}
	return n.finding(finding.FailingCommands, health.Warning)
}

func (j *Journal) configurationFinding() health.Finding {
	var problems, actions []string
	for _, n := range j.cfg.Notices {
		problems, actions = append(problems, n.Problem), append(actions, n.Action)
	}
	f := Notice{strings.Join(problems, " "), strings.Join(actions, " ")}.finding(finding.Configuration, health.Warning)
	f.Quiet = true // logged at startup
	return f
}

// sharedReason reports whether the headline gives a master's reason for several masters at once.
// The master's row or card then does not repeat it.
func sharedReason(r *health.Master, all []health.Master, v health.Verdict) bool {
	if r.State == "no member" {
		return r.Cause == membership.NoMember && v.Has(finding.NonMembers)
	}
	same, headline := 0, v.Summary().Sentence
	shown := r.Votes && r.Refuses == "" && v.Has(finding.Database) // the reason is about that database
	for i := range all {
		if o := &all[i]; o.Reason == r.Reason || o.Cause == membership.Outwaits && r.Cause == o.Cause {
			same, shown = same+1, shown || strings.Contains(headline, cmp.Or(o.Refuses, o.Reason))
		}
	}
	return same > 1 && r.Reason != "" && shown
}

func (f *Fields) verdict(v health.Verdict) {
	h := v.Summary()
	f.add("health", OneLine(h.Sentence))
	if !h.Ready {
		f.add("not_ready", OneLine(h.Sentence))
	}
	var findings []string
	for i := range v {
		findings = append(findings, v[i].Name+"="+v[i].Severity.String())
	}
	f.add("findings", strings.Join(findings, ","))
}

func (ch shower) verdict(v health.Verdict) {
	ch.gauge("quorum_ready", "1 if held locks can be extended and released, 0 if not.", oneIf(v.Severity() < health.Outage), nil)
	ch.gauge("locks_available", "1 if new locks can be acquired, 0 if not.", oneIf(v.Severity() < health.NoNewLocks), nil)
	for i := range v {
		ch.gauge("finding", "1 for each current finding of the health summary.", 1, labels{"name": v[i].Name, "severity": v[i].Severity.String()})
	}
}
