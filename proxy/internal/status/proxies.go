package status

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"redlock-proxy/internal/finding"
	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/redlock/health"
)

// profile is what a proxy tells the others about itself. Different releases exchange it, so
// fields may only be added.
type profile struct {
	Started             int64 // in Unix nanoseconds; with Name, it identifies the process
	Name, Version       string
	State               proxyState
	ReadyFor            time.Duration
	Clients, MaxClients int
	Local               bool // only its own host can connect
	Quorum              string
	Backend             data.Routing `json:",omitzero"` // without the patterns
	// Serves lists what clients can use now. Proxies compare these texts, so they must not change.
	Serves []string
}

// profile describes this proxy.
func (j *Journal) profile() profile {
	verdict := j.Verdict()
	p := profile{
		Started: j.started.UnixNano(), Name: j.cfg.Name, Version: j.cfg.Version, Quorum: j.cfg.Locks.Name(),
		Clients: j.cfg.Clients.Count(), MaxClients: j.cfg.MaxClients, Local: j.readiness.isLocal(), Serves: slices.Clone(j.cfg.Ports),
	}
	p.State, p.ReadyFor = j.readiness.state()
	if verdict.Severity() < health.NoNewLocks {
		p.Serves = append(p.Serves, "new locks")
	}
	if !verdict.Has(finding.Database) {
		p.Serves = append(p.Serves, "every database")
	}
	if j.dataIsUp() {
		p.Serves = append(p.Serves, "the data backend")
	}
	if j.cfg.Routing != nil {
		p.Backend = j.cfg.Routing()
		p.Backend.LockKeys, p.Backend.DataKeys = nil, nil // they differ during a rollout of new patterns
	}
	return p
}

// fleet is the proxies that are connected to the masters.
type fleet struct {
	self     profile
	others   []profile // sorted by name
	complete bool      // every proxy has answered
}

// profilePatience is short, because every REDLOCK STATUS waits for it while a proxy hangs.
const profilePatience = 200 * time.Millisecond

// askFleet asks the other proxies for their profiles. It returns nil with embedded masters.
func (j *Journal) askFleet() *fleet {
	if j.cfg.Locks == nil || j.cfg.EmbeddedMasters > 0 {
		return nil
	}
	var roundTrip time.Duration // the question and the answer each take one
	for _, m := range j.cfg.Locks.Report() {
		if m.Votes {
			roundTrip = max(roundTrip, m.Latency)
		}
	}
	answers, complete := j.ask(note{WantsProfile: true}, profilePatience+2*roundTrip)
	return newFleet(j.profile(), answers, complete)
}

func newFleet(self profile, answers []note, complete bool) *fleet {
	f := &fleet{self: self, complete: complete}
	for i := range answers {
		f.others = append(f.others, answers[i].Profile)
	}
	order := func(a, b profile) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Started, b.Started)) }
	slices.SortFunc(f.others, order)
	// The masters can deliver an answer twice.
	f.others = slices.CompactFunc(f.others, func(a, b profile) bool { return order(a, b) == 0 })
	return f
}

// proxiesView is the list of proxies, for REDLOCK STATUS and the page.
type proxiesView struct {
	Rows []proxyRow // this proxy comes first
	Gap  string     // a sentence, if proxies may be missing
	Stop string     // says whether this proxy may be stopped
}

type proxyRow struct {
	Name, State, Version, Clients, Note string
	Ready                               bool
}

// startListingProxies asks in the background, so that the caller can wait for the masters meanwhile.
func (j *Journal) startListingProxies() <-chan *proxiesView {
	list := make(chan *proxiesView, 1)
	go func() { list <- j.askFleet().view() }()
	return list
}

// view returns nil for a nil fleet.
func (f *fleet) view() *proxiesView {
	if f == nil {
		return nil
	}
	v := &proxiesView{Rows: []proxyRow{f.self.row("this proxy")}}
	_, v.Stop = f.mayStop()
	for i := range f.others {
		p, note := &f.others[i], ""
		if why := p.cannotReplace(&f.self); why != "" && p.State == stateReady {
			note = "cannot take over: " + why
		}
		v.Rows = append(v.Rows, p.row(note))
	}
	if !f.complete {
		v.Gap = "The list is INCOMPLETE: a proxy did not answer, or there is no quorum."
	}
	return v
}

func (p *profile) row(note string) proxyRow {
	return proxyRow{printable(p.Name), printable(string(p.State)), printable(p.Version), strconv.Itoa(p.Clients), note, p.State == stateReady}
}

// printable bounds a text from another proxy, and escapes its control characters.
func printable(text string) string { return cmp.Or(escaped(string(shown([]byte(text)))), "-") }

// lines is the paragraph of REDLOCK STATUS.
func (v *proxiesView) lines() []string {
	if v == nil {
		return nil
	}
	lines := table(v.Stop, "PROXY\tSTATE\tVERSION\tCLIENTS\tNOTE", func(row func(cells ...any)) {
		for _, r := range v.Rows {
			row(r.Name, r.State, r.Version, r.Clients, dash(r.Note))
		}
	})
	if v.Gap != "" {
		lines = append(lines, v.Gap)
	}
	return lines
}
