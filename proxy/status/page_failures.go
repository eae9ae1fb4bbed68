package status

import (
	"cmp"
	"slices"
	"time"
)

// failureView is what failed or was refused for one reason, with what to do.
type failureView struct {
	ID, What, Remedy, Last string
	Times                  uint64
	Examples               []exampleView
}

type exampleView struct{ When, Command, Key, Client, Text string }

// pageExamples is how many cases are shown of each reason.
const pageExamples = 5

// adviceOnFailures is what happened and what to do, by reason.
var adviceOnFailures = map[string]struct{ what, remedy string }{
	resultNoQuorum.String():  {"Too few masters voted in time", "If all masters are well: is one of them slow, or this machine busy? Masters far away need a longer --op-timeout."},
	reasonTooSlow:            {"Granted too late, and given back", "The masters are slow: look at their disks (appendfsync always) and at the network."},
	reasonNotServed:          {"Not a lock command", "Give these clients another Redis for everything but locks."},
	resultInvalid.String():   {"Lock commands with wrong options", "Correct the client; the text says what is wrong."},
	resultAbandoned.String(): {"The client left before its answer", "If it is frequent: the client's timeout has to be longer than --op-timeout. What it was granted is given back."},
	reasonAuth:               {"Wrong user or password", "Correct the client's password. An address that you do not know may be somebody who guesses."},
	reasonNoPermission:       {"Not allowed to this user", "The user's line in --aclfile says what it may do."},
	overrunTaken.String():    {"A lock ended before its holder was done, and somebody else took it: why a job ran twice", "Ask for a longer TTL, or extend the lock while the job runs."},
	overrunLapsed.String():   {"A lock ended before its holder was done", "Ask for a longer TTL, or extend the lock while the job runs: the next time somebody else may take it."},
	MaxClients.String():      {"Too many connections", "Raise --maxclients, or find out who opens so many."},
	ProtectedMode.String():   {"From another machine, without a password", "Set --requirepass-file; or, on a network that you trust, --protected-mode=false."},
	ShuttingDown.String():    {"Connections while this proxy shuts down", "Nothing: clients connect to another one, or again."},
}

// showFailures shows those of the last minutes by what has to be done about them,
// the most frequent first.
func (p *view) showFailures(all *failures, now time.Time) {
	remembered := all.latest(failuresKept)
	for reason, times := range all.lately(now) {
		advice := adviceOnFailures[reason]
		v := failureView{ID: "why-" + reason, What: advice.what, Remedy: advice.remedy, Times: times}
		for _, f := range remembered {
			if f.reason == reason && len(v.Examples) < pageExamples && now.Sub(f.at) < latelyMinutes*time.Minute {
				v.Examples = append(v.Examples, exampleView{f.at.UTC().Format("15:04:05"), f.kind, keyOrDash(f.key), dash(f.client), f.text})
				v.Last = cmp.Or(v.Last, wholeSeconds(now.Sub(f.at)))
			}
		}
		p.Failures = append(p.Failures, v)
	}
	slices.SortFunc(p.Failures, func(a, b failureView) int {
		return cmp.Or(cmp.Compare(b.Times, a.Times), cmp.Compare(a.ID, b.ID))
	})
}
