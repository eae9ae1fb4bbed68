package moving

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/proxy/internal/migrate/carry"
	"redlock-proxy/proxy/internal/migrate/movable"
	"redlock-proxy/proxy/internal/migrate/roster"
	"redlock-proxy/redlock/membership"
)

// An obstacle always stops a move, and FORCE overrides a risk. An ordinary move must meet no risk,
// because FORCE also overrides the one of direct clients.

// checkMove says why a job must not proceed from a term. It notes the risks that the job overrides.
func (m *Moves) checkMove(ctx context.Context, t *Term, j *job, order carry.Order) error {
	// In a new quorum's first phase, the locks have never left the backend, and direct clients may hold them.
	leavesBackend := t.Phase == carry.FirstMove && j.to == membership.OnMasters
	if carry.In(t.Phase) && !leavesBackend { // an unfinished move can be completed or reversed despite any risk
		if t.destination() != j.to && j.to == membership.OnData {
			return m.coordinator.CheckReversal(ctx, t.Phase, order)
		}
		return nil
	}
	if line, up := m.Redis.State(); !up && j.to == membership.OnData {
		return errors.New(line)
	}
	risks, err := m.findRisks(ctx, t, j.to, order)
	if err != nil {
		return err
	}
	if len(risks) > 0 && !j.force {
		return errors.New(joinRisks(risks))
	}
	j.overridden = nil // of an earlier attempt
	for _, risk := range risks {
		j.overridden = append(j.overridden, risk.Problem)
	}
	return nil
}

// findRisks returns the risks of a move, or its first obstacle as an error.
func (m *Moves) findRisks(ctx context.Context, t *Term, to membership.Phase, order carry.Order) ([]movable.Risk, error) {
	check, err := m.coordinator.Check(ctx, t.Phase, to, order)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(check.DropLateWrites(), check.Obstacle()); err != nil {
		return nil, err
	}
	proxies, err := m.checkProxies(ctx, to)
	if err != nil {
		return nil, err
	}
	risks, err := m.usageObstacles(t)
	risks = append(risks, uncheckedRisk(err))
	if reverses := t.isOnWay() && t.destination() != to; !reverses {
		longWait, err := check.LongWait(proxies.waits)
		risks = append(risks, longWait, uncheckedRisk(err))
	}
	if proxies, err = m.checkProxies(ctx, to); err != nil { // again, because timing a scan takes long
		return nil, err
	}
	if proxies.silent {
		risks = append(risks, movable.Risk{Problem: "a proxy does not answer", Advice: "Wait for it, or append FORCE if none of its clients is in REDLOCK KEEP"})
	}
	risks = append(risks, check.Risks(proxies.restricted)...)
	return slices.DeleteFunc(risks, movable.Risk.IsZero), nil
}

// uncheckedRisk describes the failure of a check for a risk, or returns no risk for a nil error.
func uncheckedRisk(err error) movable.Risk {
	if err == nil {
		return movable.Risk{}
	}
	return movable.Risk{Problem: "a check has failed (" + err.Error() + ")", Advice: "Repeat this command, or append FORCE"}
}

// readiness is what a proxy tells the others before keys are carried.
type readiness struct {
	Keeps            bool
	RestrictedScript bool
	carry.Waits      // on the way to the backend
	ToMasters        carry.Waits
}

func (c *coordinator) readiness() readiness {
	if c == nil {
		return readiness{}
	}
	return readiness{Keeps: c.Keeps.Load() > 0, RestrictedScript: c.RestrictedScript.Load(), Waits: c.ToBackend.Waits(), ToMasters: c.ToMasters.Waits()}
}

// proxyReports sums up the answers of all proxies.
type proxyReports struct {
	waits      carry.Waits
	restricted bool // see [carry.Carrier.RestrictedScript]
	silent     bool // a proxy has not answered
}

// add adds a proxy's scripts that would wait on the way to a place.
func (s *proxyReports) add(r readiness, to membership.Phase) {
	waits := r.ToMasters
	if to == membership.OnData {
		waits = r.Waits
	}
	s.waits.Prefixes, s.waits.Calls = append(s.waits.Prefixes, waits.Prefixes...), append(s.waits.Calls, waits.Calls...)
	s.restricted = s.restricted || r.RestrictedScript
}

// checkProxies asks all proxies, and returns an error if one of them is an obstacle.
func (m *Moves) checkProxies(ctx context.Context, to membership.Phase) (proxyReports, error) {
	answers, complete, err := m.peers.Load().ask()
	reports := proxyReports{silent: !complete}
	if err != nil {
		return reports, err
	}
	for _, proxy := range append(answers, introduction{Carry: m.coordinator.readiness()}) {
		if proxy.Carry.Keeps && to == membership.OnData {
			return reports, errors.New("a client is in REDLOCK KEEP, which renews only on the masters. Wait until it has released its lock")
		}
		reports.add(proxy.Carry, to)
	}
	if to == membership.OnData { // any patterns may serve there
		return reports, nil
	}
	if reports.silent { // it may have other patterns
		return reports, errors.New("a proxy does not answer. Wait for it, or stop it")
	}
	return reports, m.checkListedPatterns(ctx)
}

// checkListedPatterns finds a proxy with other patterns that has lost the masters, but still serves from the backend.
// It returns errPatternsDiffer for that, and nil if the backend denies the list.
func (m *Moves) checkListedPatterns(ctx context.Context) error {
	listed, _, err := m.ListPeers(ctx)
	if _, denied := errors.AsType[*data.DeniedError](err); denied { // a move's check for direct clients reports that
		return nil
	}
	own := m.Routing().Digest()
	if slices.ContainsFunc(listed, func(p roster.Peer) bool { return p.Digest != own }) {
		return errPatternsDiffer
	}
	return err
}
