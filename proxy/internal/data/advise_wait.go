package data

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"redlock-proxy/internal/dial"
)

// Some client libraries queue their commands while Redis is down. Their connection to a proxy stays
// open during an outage of the data backend, so they need --data-wait for the same effect.

const advisedWait = "--data-wait 10s"

// queueingNames matches what those libraries send with CLIENT SETINFO. A framework may append its
// own name in parentheses.
const queueingNames = `(ioredis|node-redis|Lettuce)`

var (
	queueingClient    = regexp.MustCompile(` lib-name=` + queueingNames + `[ (]`)
	queueingHandshake = regexp.MustCompile(`^\S+ \[\d+ \S+\] (?i:"client" "setinfo" "lib-name") "` + queueingNames + `["(]`)
)

// nodeLockLibraries are the libraries in scripts that run on ioredis or node-redis. They are the
// only evidence before Redis 7.2, which has no CLIENT SETINFO.
var nodeLockLibraries = []string{
	"node-redlock 4", "node-redlock 5", "@sesamecare-oss/redlock", "redis-semaphore",
	"node-redis-warlock", "simple-redis-mutex", "redlock-universal", "@microfleet/ioredis-lock",
}

// findQueueingClients examines the clients that connected before MONITOR began.
func (a *adviser) findQueueingClients(_ context.Context, c *dial.Conn) error {
	replies, err := c.Do([]string{"CLIENT", "LIST"})
	if err != nil {
		return err
	}
	for _, match := range queueingClient.FindAllStringSubmatch(replies[0].Text, -1) {
		a.addQueueing(match[1])
	}
	return nil
}

// readHandshake examines a line of MONITOR.
func (r *report) readHandshake(line []byte) {
	if match := queueingHandshake.FindSubmatch(line); match != nil {
		r.addQueueing(string(match[1]))
	}
}

func (r *report) addQueueing(library string) {
	if !slices.Contains(r.queueing, library) {
		r.queueing = append(r.queueing, library)
	}
}

// writeWait explains --data-wait and its price.
func (r *report) writeWait(w *strings.Builder) {
	if len(r.queueing) > 0 {
		fmt.Fprintf(w, "\nThese libraries queue commands while Redis is down: %s.\nThe proxies therefore need %s.\n", strings.Join(r.queueing, ", "), advisedWait)
	} else {
		fmt.Fprintf(w, "\nAdd %s if your clients queue commands while Redis is down, as ioredis, node-redis and Lettuce do, or if you use Celery.\n"+
			"None was seen, but Redis shows their names only from version 7.2 on, and only if CLIENT LIST is permitted.\n", advisedWait)
	}
	fmt.Fprint(w, "With that flag, commands wait during a restart or failover of the backend instead of failing with LOADING.\n"+
		"A lock command on the same connection ends the wait, and the commands before it fail. Give locks their own connection.\n"+
		"A client that blocks on such a command cannot renew its locks, so it needs leases of three times that wait: 30 s or more.\n")
}
