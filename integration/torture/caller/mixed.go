//go:build linux

package caller

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/integration/torture/linear"
)

// Mixed histories are short and use a new key each, because a key that has moved from Redlock
// to the register stays there, and the move is what they test.
const (
	mixedAtOnce   = 2 // histories
	mixedClients  = 4
	mixedCommands = 6 // of each client
	mixedFailures = 2 // after which a client stops, to keep the search small
	// valueGap separates the written values, so that INCR never reaches another one.
	valueGap = 100
)

var (
	// lockVerbs leave a key with Redlock.
	lockVerbs = []linear.Verb{linear.SetNX, linear.SetNX, linear.SetNX, linear.Get, linear.Del, linear.CompareDelete}
	allVerbs  = append([]linear.Verb{linear.Set, linear.Set, linear.GetSet, linear.GetDel, linear.Incr, linear.CompareSet}, lockVerbs[1:]...)

	claimVerbs = []linear.Verb{linear.Del, linear.CompareDelete}
)

// mixedKey is a key that several clients write with every kind of command.
type mixedKey struct {
	name    string
	written atomic.Int64 // the last value handed out
	seen    atomic.Int64 // the value that comparisons expect
}

func newMixedKey(workload string, number int) *mixedKey {
	k := &mixedKey{name: fmt.Sprintf("%s:%d", workload, number)}
	if number%2 == 1 { // four keys share a tag
		k.name = fmt.Sprintf("%s:{%s%d}:%d", workload, workload, number/8, number)
	}
	k.seen.Store(valueGap)
	return k
}

// runMixed records and checks mixed histories until the context ends.
func (c *Crew) runMixed(ctx context.Context, prefix string) {
	clients := c.newCallers(prefix, mixedClients)
	defer closeAll(clients)
	for ctx.Err() == nil {
		number := int(c.mixedKeys.Add(1))
		key, parts := newMixedKey(prefix, number), make([][]linear.Command, len(clients))
		first, n := lockVerbs, number/2%(mixedCommands+1)
		var issue []linear.Command
		if n == mixedCommands { // begin with a race for a one-time token
			first, n, issue = claimVerbs, 1, []linear.Command{clients[0].send(key, linear.Set)}
		}
		var wg sync.WaitGroup
		for i, client := range clients {
			wg.Go(func() { parts[i] = client.mix(key, first, n) })
		}
		wg.Wait()
		history := append(slices.Concat(append(parts, issue)...), clients[0].send(key, linear.Get))
		c.judgeMixed(key.name, history)
	}
}

func (c *Crew) judgeMixed(key string, history []linear.Command) {
	result, limit := linear.CheckMixed(history, c.copiesOf(key), checkTimeout)
	c.judge(Mixed, key, result, limit)
}

// mix sends one client's commands. It draws the first n from other verbs.
func (c *caller) mix(key *mixedKey, first []linear.Verb, n int) (history []linear.Command) {
	for failures := 0; len(history) < mixedCommands && failures < mixedFailures; {
		verbs := allVerbs
		if len(history) < n {
			verbs = first
		}
		command := c.send(key, verbs[c.rand.IntN(len(verbs))])
		if history = append(history, command); !command.Known {
			failures++
		}
		c.sleep(0, 8*time.Millisecond)
	}
	return history
}

// send runs one command through any proxy.
func (c *caller) send(key *mixedKey, verb linear.Verb) linear.Command {
	if verb == linear.Incr && thresholdOf(key.name) > 0 { // a padded value is no number
		verb = linear.Get
	}
	command := key.newCommand(verb)
	r := c.do(c.proxy(), key.name, arguments(key.name, &command)...)
	command.Sent, command.Arrived, command.Known = r.sent, r.arrived, r.known()
	command.Disturbed = c.crew.disturbed(r)
	if !r.known() {
		return command
	}
	command.Reply = c.integer(key.name, r.text)
	key.observe(command)
	return command
}

func (k *mixedKey) newCommand(verb linear.Verb) linear.Command {
	return linear.Command{Verb: verb, Value: k.written.Add(valueGap), Expected: k.seen.Load()}
}

// observe makes later comparisons expect the value that an answered command has read or written.
func (k *mixedKey) observe(c linear.Command) {
	switch verb := c.Verb; {
	case c.Reply > 0 && (verb == linear.Get || verb == linear.Incr):
		k.seen.Store(c.Reply)
	case verb == linear.GetSet, c.Reply == 1 && (verb == linear.SetNX || verb == linear.Set || verb == linear.CompareSet):
		k.seen.Store(c.Value)
	}
}

func arguments(key string, c *linear.Command) []string {
	value, expected := strconv.FormatInt(c.Value, 10), strconv.FormatInt(c.Expected, 10)
	all := [...][]string{
		linear.Get:           {"GET", key},
		linear.SetNX:         acquire(key, value, historyTTL),
		linear.Set:           {"SET", key, value, "PX", millis(historyTTL)},
		linear.GetSet:        {"GETSET", key, value},
		linear.GetDel:        {"GETDEL", key},
		linear.Incr:          {"INCR", key},
		linear.Del:           {"DEL", key},
		linear.CompareDelete: releases[0](key, expected),
		linear.CompareSet:    {"EVAL", replaceScript, "1", key, expected, value, millis(historyTTL)},
		linear.CompareExpire: extends[0](key, expected, historyTTL),
	}
	return all[c.Verb]
}

// integer converts a reply to a [linear.Command.Reply].
func (c *caller) integer(key, text string) int64 {
	switch text {
	case "+OK":
		return 1
	case "$-1":
		return linear.Absent
	}
	n, err := strconv.ParseInt(strings.Trim(text, `:"`), 10, 64)
	if err != nil {
		c.crew.Ledger.Violate(key, "unexpected reply "+text)
	}
	return n
}
