package status

import (
	"fmt"
	"strings"
	"time"

	"redlock-proxy/redlock/health"
)

// view is what the status page shows, in the words that it shows.
type view struct {
	Version, Now string
	Proxy        string
	QuorumName   string
	QuorumSize   string
	Health       health.Summary
	Findings     []findingView // the first says whether locks work
	Stop         string
	Outlook      string
	Data         string // about the Redis for what is no lock; empty: there is none
	Facts        []fact
	Masters      []masterView
	Quorum       string
	Proxies      *proxiesView // nil with embedded masters
	Plots        []plot
	Several      bool // more databases than 0 are in use
	Fenced       bool // some of the locks have fencing numbers
	LocksNote    string
	Locks        []lockView
	Failures     []failureView
	FailuresNote string
}

// fact is a number of the last seconds, and of what.
type fact struct{ Value, Name string }

// pageRecent is over how many seconds the page judges how commands fare.
const pageRecent = 10

// look takes everything in.
func (p *statusPage) look() view {
	now, j, samples := time.Now(), p.journal, p.history.recent()
	proxies, verdict := j.startListingProxies(), j.Verdict()
	page := view{Version: j.cfg.Version, Now: now.UTC().Format("15:04:05"), Health: verdict.Summary(), Outlook: j.outlook(verdict), Plots: plots(samples, p.limit)}
	page.Proxy, page.Stop = j.cfg.Name, j.stopLine(verdict)
	page.showFindings(verdict)
	page.Several = len(j.cfg.Locks.Databases()) > 1
	page.Data = strings.Join(j.dataLines(verdict), " ")
	page.showCommands(samples)
	page.showMasters(j.cfg.Locks, verdict, samples)
	seen := p.locks.get(p.ctx)
	all := j.report(failuresKept, "", seen.reports)
	page.showLocks(j, seen, mostContended(all.Contended, pageWanted), now)
	page.Facts = append(page.Facts, fact{fmt.Sprint(j.cfg.Clients.Count()), "clients"})
	page.showFailures(&all, now)
	page.FailuresNote = strings.TrimPrefix(seen.reportGap, "; ")
	page.Proxies = <-proxies
	return page
}

// showCommands tells how the lock commands of the last seconds fared.
func (p *view) showCommands(samples []sample) {
	var sum sample
	last := samples[max(0, len(samples)-pageRecent):]
	for i := range last {
		sum.served, sum.failed, sum.p99 = sum.served+last[i].served, sum.failed+last[i].failed, max(sum.p99, last[i].p99)
	}
	share := sum.failed / max(sum.served+sum.failed, 1e-9)
	p.Facts = []fact{
		{fmt.Sprintf("%.0f", (sum.served+sum.failed)/float64(max(len(last), 1))), "lock commands/s"},
		{percent(share), "failed"},
		{milliseconds(sum.p99), "p99 latency"},
	}
}

func percent(share float64) string {
	if share > 0 && share < .001 {
		return "< 0.1 %"
	}
	if share >= .1 {
		return fmt.Sprintf("%.0f %%", 100*share)
	}
	return fmt.Sprintf("%.2g %%", 100*share)
}

// Title begins with the sign that says how locks are.
func (p view) Title() string {
	return map[string]string{"works": "✓", "heals": "✓", "act": "⚠", "fault": "✗"}[p.Tone()] + " redlock-proxy"
}

// Tone is the class of the sentence.
func (p view) Tone() string { return toneClass(p.Health.Tone) }

func toneClass(t health.Tone) string {
	return [...]string{health.Works: "works", health.Heals: "heals", health.Act: "act", health.NoLocks: "fault"}[t]
}

// findingView is a finding on the status page.
type findingView struct{ Tone, Problem, Action string }

// showFindings puts each action beside the first problem that needs it.
func (p *view) showFindings(v health.Verdict) {
	shown := map[string]bool{}
	for i := range v {
		f := findingView{toneClass(v[i].Severity.Tone()), v[i].Problem, strings.TrimSpace(v[i].Detail + " " + v[i].Action)}
		if shown[f.Action] {
			f.Action = ""
		}
		if f.Problem != "" {
			p.Findings, shown[f.Action] = append(p.Findings, f), true
		}
	}
	if len(p.Findings) == 1 {
		p.Findings[0].Action = p.Health.Step // it may be "Nothing to do."
	}
}
