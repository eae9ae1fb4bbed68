package status

import (
	"regexp"

	"redlock-proxy/internal/finding"
	"redlock-proxy/redlock/health"
)

// stopLine says whether a master may be stopped, for REDLOCK STATUS and the page.
func (j *Journal) stopLine(v health.Verdict) string {
	stop := j.cfg.Locks.OKToStop()
	if j.cfg.EmbeddedMasters > 0 || !stop.OK && stop.Reason == "" {
		return ""
	}
	// The headline already names the missing masters, but not a slow one that is safe to stop.
	if v.Has(finding.Quorum) && !v.Has(finding.Latency) {
		stop.Reason = ""
	}
	return OneLine(stop.Sentence())
}

// exampleKeys matches the quoted keys in a reason. They may be session IDs, and any user can read
// INFO. Reasons come as text from other proxies.
var exampleKeys = regexp.MustCompile(`, such as (?:"(?:[^"\\]|\\.)*"[^")]*)+`)

func (f *Fields) stop(stop health.Stop) {
	f.add("ok_to_stop", oneIf(stop.OK))
	if !stop.OK {
		f.add("ok_to_stop_reason", OneLine(exampleKeys.ReplaceAllString(stop.Reason, "")), "ok_to_stop_in_seconds", stop.Seconds())
	}
	f.add("disputed_keys", stop.Disputed)
}

func (ch shower) stop(stop health.Stop) {
	ch.gauge("ok_to_stop", "1 if one master may be stopped now, 0 if not.", oneIf(stop.OK), nil)
	ch.gauge("ok_to_stop_in_seconds", "Estimated time until a master may be stopped; 0 if it may be now, or the time is unknown.", stop.Wait.Seconds(), nil)
	ch.gauge("disputed_keys", "Keys that the last comparison of the masters could not decide.", float64(stop.Disputed), nil)
}
