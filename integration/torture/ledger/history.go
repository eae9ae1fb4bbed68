package ledger

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// Op is one command and what came of it.
type Op struct {
	Client        string
	Proxy         int
	Command       string
	Sent, Arrived time.Duration
	Reply         string
	Unclosed      bool // its client has timed out, and left the connection open
}

// kept is how many operations of a key are remembered.
const kept = 600

// Note remembers an operation for the report.
func (l *Ledger) Note(name string, op Op) {
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.key(name)
	if len(k.ops) == kept && !l.strict {
		k.ops = slices.Delete(k.ops, 0, kept/4)
	}
	k.ops = append(k.ops, op)
}

// WriteHistory writes what is remembered of a key.
func (l *Ledger) WriteHistory(w io.Writer, name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	k := l.key(name)
	fmt.Fprintf(w, "history of %s\n", name)
	ops := slices.Clone(k.ops)
	slices.SortFunc(ops, func(a, b Op) int { return int(a.Sent - b.Sent) })
	for _, op := range ops {
		fmt.Fprintf(w, "  %s – %s  %s by proxy %d: %s → %s\n", clock(op.Sent), clock(op.Arrived), op.Client, op.Proxy+1, op.Command, op.Reply)
	}
	fmt.Fprintf(w, "holders of %s\n", name)
	for _, h := range k.holds[max(0, len(k.holds)-200):] {
		fmt.Fprintf(w, "  %v\n", h)
	}
}

// History returns the remembered operations of a key, in the order in which they ended.
func (l *Ledger) History(name string) []Op {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.key(name).ops)
}

// Interrupted stands for the reply to a command that was in flight on a failing proxy.
const Interrupted = "unknown: the proxy failed"

// Blocked stands for a reply to CLIENT LIST that shows the operation's client as blocked.
const Blocked = "blocked"

// Failed reports whether the reply is an error, or the result of EXEC that begins with one.
func (op Op) Failed() bool { return strings.HasPrefix(strings.TrimPrefix(op.Reply, "["), "-") }

// Answered reports whether the command neither failed nor was interrupted.
func (op Op) Answered() bool { return !op.Failed() && op.Reply != Interrupted }
