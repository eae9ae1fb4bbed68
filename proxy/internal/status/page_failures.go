package status

import (
	"cmp"
	"slices"
	"time"

	"redlock-proxy/internal/fault"
)

// failureView is what failed or was refused for one reason, with what to do.
type failureView struct {
	ID, What, Remedy, Last string
	Times                  uint64
	Examples               []failureRow
}

// pageExamples is how many cases are shown of each reason.
const pageExamples = 5

// adviceOnFailures is what happened and what to do, by reason.
var adviceOnFailures = map[string]struct{ what, remedy string }{
	resultNoQuorum.String():  {"No quorum within the timeout", "If all masters vote, check their latency and this proxy's CPU. For distant masters, raise --op-timeout to 5s or more."},
	reasonTooSlow:            {"Granted too late", "Check the masters' disk latency (appendfsync always) and the network."},
	reasonNotServed:          {"Unsupported command", "Forward non-lock keys with --data, or point these clients at another Redis."},
	resultInvalid.String():   {"Invalid lock command", "Fix the client. Expand this row to see the errors."},
	resultAbandoned.String(): {"Client disconnected before the reply", "A granted lock stays held until it is released or expires. If this is frequent, give the client a timeout above 3s, or above --op-timeout if that is set."},
	reasonAuth:               {"Authentication failed", "Fix the client's credentials. An unknown address may be guessing passwords."},
	reasonNoPermission:       {"Permission denied", "Check the user's rules in --aclfile."},
	overrunTaken.String():    {"Lock expired in use and another client acquired it", "The job may have run twice. Use a longer TTL, or extend the lock while the job runs."},
	overrunLapsed.String():   {"Lock expired in use", "Use a longer TTL, or extend the lock while the job runs."},
	MaxClients.String():      {"Too many connections", "Raise --maxclients, or find the source with CLIENT LIST."},
	ProtectedMode.String():   {"Remote client rejected by protected mode", "Set --requirepass-file, or --protected-mode=false on a trusted network."},
	ShuttingDown.String():    {"Connection rejected during shutdown", "No action is needed; clients reconnect."},

	reasonFor(fault.Backend):     {"Data backend not usable", causeTexts[fault.Backend].action},
	reasonFor(fault.MixedKeys):   {"Lock keys used together with other keys", "Expand this row for the keys, and correct --lock-keys or --data-keys after REDLOCK MOVE DATA."},
	reasonFor(fault.Migration):   {"Rejected during a migration or a change of patterns", causeTexts[fault.Migration].action},
	reasonFor(fault.Limit):       {"Limit exceeded", "Expand this row for the clients and the limit."},
	reasonFor(fault.Unsupported): {"Unsupported option, script or transaction", "Expand this row for the commands. Forward non-lock keys with --data."},
}

// showFailures shows those of the last minutes by what has to be done about them,
// the most frequent first.
func (p *view) showFailures(all *report, now time.Time) {
	remembered := slices.Concat(all.Failures, all.Overruns)
	for reason, times := range all.Lately {
		advice, known := adviceOnFailures[reason]
		if !known { // a [Cut]
			advice.what, advice.remedy = "Connection closed by the proxy ("+reason+")", "Expand this row for the clients."
		}
		v := failureView{ID: "why-" + reason, What: advice.what, Remedy: advice.remedy, Times: times}
		for _, f := range remembered {
			if f.Reason == reason && len(v.Examples) < pageExamples && now.Sub(f.At) < latelyMinutes*time.Minute {
				v.Examples = append(v.Examples, f)
				v.Last = cmp.Or(v.Last, wholeSeconds(max(now.Sub(f.At), 0)))
			}
		}
		p.Failures = append(p.Failures, v)
	}
	slices.SortFunc(p.Failures, func(a, b failureView) int {
		return cmp.Or(cmp.Compare(b.Times, a.Times), cmp.Compare(a.ID, b.ID))
	})
}
