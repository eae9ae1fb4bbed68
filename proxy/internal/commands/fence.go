package commands

import (
	"fmt"
	"strings"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/resp"
)

// maxWait is the longest that an acquire may wait for its turn.
const maxWait = 24 * time.Hour

// Fence fills c from REDLOCK LOCK key token ttl-ms [WAIT ms], which takes a lock as SET … NX
// PX does, or REDLOCK FENCE key token, which looks who has it. Both answer the lock's
// fencing number, see [Command.Fenced]. See [Env.Parse], too.
func (e *Env) Fence(c *Command, args [][]byte, db int) (errText string) {
	c.reset(e, db)
	var buf [len("fence")]byte
	var wait time.Duration
	command := [][]byte{[]byte("GET"), args[2]}
	if string(resp.Fold(buf[:], args[1])) == "lock" {
		command = [][]byte{[]byte("SET"), args[2], args[3], []byte("NX"), []byte("PX"), args[4]}
	}
	if len(args) > 5 {
		ms, ok := parseWait(args[5:])
		switch {
		case !ok:
			return "ERR syntax error: REDLOCK LOCK key token ttl-ms [WAIT ms]"
		case ms < 1 || ms > maxWait.Milliseconds():
			return fmt.Sprintf("ERR WAIT must be an integer from 1 to %d milliseconds (one day)", maxWait.Milliseconds())
		}
		wait = time.Duration(ms) * time.Millisecond
	}
	errText = strings.Replace(e.Parse(c, command, db), "'set'", "'redlock|lock'", 1)
	c.holder, c.Wait, c.first[0].Fenced = args[3], wait, true
	return errText
}

// parseWait reads WAIT ms; ms is 0 if that is no number. ok is false for other words.
func parseWait(args [][]byte) (ms int64, ok bool) {
	if len(args) != 2 || !strings.EqualFold(string(args[0]), "wait") {
		return 0, false
	}
	ms, _ = keyspace.ParseInt(args[1])
	return ms, true
}

// Fenced returns the token of whom the reply is the lock's number, if these outcomes
// say that it has the lock; otherwise the reply is as if nobody had it. asks is false
// for every other command.
func (c *Command) Fenced(outs []redlock.Outcome) (token []byte, asks, has bool) {
	if c.holder == nil || outs[0].Err != nil {
		return nil, false, false
	}
	out := &outs[0]
	return c.holder, true, out.Applied || out.State.Kind == redlock.Text && c.Kind == KindRead && string(out.State.Value) == string(c.holder)
}
