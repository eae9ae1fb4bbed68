//go:build linux

package stage

import (
	"slices"
	"strings"
)

// ForgottenRestart reports whether a durable master is in a delayed restart because the proxy that knew
// it to be intact has stopped, and too few masters vote to serve its resync.
func (s *Stage) ForgottenRestart() bool {
	waiting := slices.DeleteFunc(slices.Clone(s.Masters), func(m *Master) bool { return !m.everyProxyReports("delayed restart until") })
	if len(waiting) <= (len(s.Masters)-1)/2 {
		return false
	}
	return slices.ContainsFunc(waiting, func(m *Master) bool {
		// A proxy gives this general reason only if it does not know why the master lost its vote.
		return m.everyProxyReports("its vote was revoked after") && slices.ContainsFunc(s.Proxies, func(p *Proxy) bool {
			return stoppedBeforeResync(p.Log(), p.Networks[m.Place].Addr())
		})
	})
}

// everyProxyReports reports whether no proxy counts the master's vote, each for a reason that contains text.
func (m *Master) everyProxyReports(text string) bool {
	for _, p := range m.stage.Proxies {
		if err := p.counts(m.Place); err == nil || !strings.Contains(err.Error(), text) {
			return false
		}
	}
	return true
}

// stoppedBeforeResync reports whether a proxy logged a master's durable restart, was restarted itself,
// and has not logged a vote of that master since.
func stoppedBeforeResync(log, master string) bool {
	noticed := strings.LastIndex(log, master+" does not vote (it restarted;")
	if noticed < 0 {
		return false
	}
	since := log[noticed:]
	voted := strings.Contains(since, master+" votes again") || strings.Contains(since, "Locks work: ")
	return strings.Contains(since, restartSeparator) && !voted
}
