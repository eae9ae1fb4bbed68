//go:build linux

package caller

import (
	"fmt"
	"time"
)

const (
	contenders = 50
	// contendedKeys is how many keys the contenders use, one after the other.
	contendedKeys = 8
)

// ContendedCommands is the population that [Crew.Contend] counts.
const ContendedCommands = "contended commands"

// Failure is a command that got an error or no reply.
type Failure struct {
	Key, What     string
	Sent, Arrived time.Duration
}

// Contend lets fifty clients send mixed commands to one key, and transactions to one set of
// counters, without pauses. It returns the commands that failed.
func (c *Crew) Contend(length time.Duration) (failures []Failure) {
	var keys [contendedKeys]*mixedKey
	for i := range keys {
		keys[i] = newMixedKey(Contention, i)
	}
	set, start := c.newCounters(Contention), time.Now()
	failed := func(key string, args []string, r reply) {
		c.mu.Lock()
		defer c.mu.Unlock()
		failures = append(failures, Failure{key, fmt.Sprintf("%s answered %q", brief(args), r.text), r.sent, r.arrived})
	}
	together(c.newCallers(Contention, contenders), func(_ int, client *caller) {
		client.failed = failed
		for elapsed := time.Duration(0); elapsed < length; elapsed = time.Since(start) {
			if client.chance(10) {
				client.increment(client.proxy(), set)
			} else {
				client.send(keys[elapsed*contendedKeys/length], allVerbs[client.rand.IntN(len(allVerbs))])
			}
			c.tally(ContendedCommands)
			c.Ledger.Excuses.Count(ContendedCommands)
		}
	})
	return failures
}
