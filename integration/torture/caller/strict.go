//go:build linux

package caller

import (
	"slices"
	"sync"
	"time"

	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/integration/torture/linear"
)

// A strict history consists of races with pauses between them, so that a key which was written
// before a fault is used during it, and a key which was written during a fault is used after it.
const (
	strictRaces    = 3
	strictClients  = 3
	strictCommands = 2 // of each client in a race
	strictPause    = 1500 * time.Millisecond
)

// strictWorkloads run only with [Crew.Strict].
var strictWorkloads = []workload{
	{"lock-history", 3, func(j *job) { j.checkHistory(append([]linear.Verb{linear.CompareExpire}, lockVerbs...)) }},
	{"mixed-history", 1, func(j *job) { j.checkHistory(allVerbs) }},
}

// checkHistory lets clients of all proxies race on one string, and requires a linearizable history.
func (j *job) checkHistory(verbs []linear.Verb) {
	key := &mixedKey{name: j.key}
	key.seen.Store(valueGap)
	var history []linear.Command
	for range strictRaces {
		history = append(history, j.raceOn(key, verbs)...)
		j.sleep(0, strictPause)
	}
	for proxy := range j.crew.Proxies {
		history = append(history, j.sendThrough(proxy, key, linear.Get))
	}
	switch linear.CheckStrict(history, checkTimeout) {
	case linear.Impossible:
		j.find(ledger.Wrong, ledger.Op{}, ledger.NotLinearizable)
	case linear.Undecided:
		j.find(ledger.Wrong, ledger.Op{}, "the check of the history timed out")
	case linear.Fine:
		j.crew.tally("histories that are linearizable without an exemption")
	}
}

func (j *job) raceOn(key *mixedKey, verbs []linear.Verb) []linear.Command {
	parts := make([][]linear.Command, strictClients)
	var clients sync.WaitGroup
	for i := range parts {
		var drawn [strictCommands]linear.Verb
		for n := range drawn {
			drawn[n] = pick(j, verbs...)
		}
		clients.Go(func() {
			for _, verb := range drawn {
				parts[i] = append(parts[i], j.sendThrough(j.home+i, key, verb))
			}
		})
	}
	clients.Wait()
	return slices.Concat(parts...)
}

func (j *job) sendThrough(proxy int, key *mixedKey, verb linear.Verb) linear.Command {
	command := key.newCommand(verb)
	op := j.call(proxy, arguments(key.name, &command)...)
	command.Sent, command.Arrived, command.Known = op.Sent, op.Arrived, op.Answered()
	if command.Known {
		command.Reply = j.integer(key.name, op.Reply)
		key.observe(command)
	}
	return command
}

// requireDecidable reads the job's key through every proxy that is in service. A job ends at its
// first unknown outcome, so the fault that caused it is then still present.
func (j *job) requireDecidable() {
	for proxy := range j.crew.Proxies {
		j.call(proxy, "EXISTS", j.key)
	}
}
