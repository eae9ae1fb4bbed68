package e2e

import (
	"errors"
	"fmt"
	"html"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// wantedFinding is the worst finding of a proxy. problem and action are parts of its texts.
type wantedFinding struct{ name, severity, problem, action string }

// severityEffects says how the worst finding's severity shows.
var severityEffects = map[string]struct {
	opening, class, level string
	available, ready      int
}{
	"warning":      {"Locks work", "act", "WARN", 1, 1},
	"unsafe":       {"Locks work", "act", "ERROR", 1, 1},
	"no_new_locks": {"No ", "fault", "ERROR", 0, 1},
	"outage":       {"No locks", "fault", "ERROR", 0, 0},
}

// shownBy checks every surface but the log.
func (f wantedFinding) shownBy(t *testing.T, p *harness.Proxy) error {
	t.Helper()
	effect := severityEffects[f.severity]
	status, info := do(t, p.Addr, "REDLOCK", "STATUS"), do(t, p.Addr, "INFO", "redlock")
	code, ready, readyErr := p.Get("/readyz")
	_, page, pageErr := p.Get("/")
	_, metrics, metricsErr := p.Get("/metrics")
	errs := []error{readyErr, pageErr, metricsErr,
		errorUnless((code == 200) == (effect.ready == 1), fmt.Sprint("/readyz answers ", code)),
		errorUnless(strings.Count(status, f.problem) == 1, "want the problem once in "+status)}
	has := func(surface, text string, parts ...string) {
		for _, part := range parts {
			errs = append(errs, errorUnless(strings.Contains(text, part), fmt.Sprintf("%s lacks %q", surface, part)))
		}
		contradicts := strings.Contains(text, "Nothing to do") || effect.available == 0 && strings.Contains(text, "Locks work")
		errs = append(errs, errorUnless(!contradicts, surface+" contradicts the finding"))
	}
	has("REDLOCK STATUS", status, "+"+effect.opening, f.action)
	has("INFO", info, "health:"+effect.opening, f.problem, f.name+"="+f.severity)
	has("/readyz", ready, effect.opening, f.problem, f.action)
	has("the page", html.UnescapeString(page), `class="state `+effect.class, f.problem, f.action)
	has("/metrics", metrics, fmt.Sprintf("_finding{name=%q,severity=%q} 1\n", f.name, f.severity),
		fmt.Sprintln("_locks_available", effect.available), fmt.Sprintln("_quorum_ready", effect.ready))
	return errors.Join(errs...)
}

// awaitFinding waits until every surface shows a finding.
func awaitFinding(t *testing.T, p *harness.Proxy, f wantedFinding) {
	t.Helper()
	eventually(t, soon, func() error { return f.shownBy(t, p) })
	says(t, p, "level="+severityEffects[f.severity].level, f.problem, f.action)
}

func awaitResolved(t *testing.T, p *harness.Proxy, name string) {
	t.Helper()
	driveUntilStatus(t, p, func() {}, "Locks work: 3 of 3 masters vote.", "Nothing to do.")
	says(t, p, "level=INFO", "msg=resolved finding="+name)
}

// summaryOf returns the lines of REDLOCK STATUS before the table of masters.
func summaryOf(t *testing.T, p *harness.Proxy) string {
	t.Helper()
	summary, _, _ := strings.Cut(do(t, p.Addr, "REDLOCK", "STATUS"), "+MASTER ")
	return summary
}
