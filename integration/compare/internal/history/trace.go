package history

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"redlock-proxy/integration/compare/internal/wire"
)

// Trace lists the calls and the commands on the key. Its times are seconds since origin.
func (k *Key) Trace(origin time.Time) string {
	type event struct {
		at   time.Time
		text string
	}
	var events []event
	for _, c := range k.Calls {
		events = append(events, event{c.Began, fmt.Sprintf("%s %s: %.200s at %s", c.Client, c.Op, c.Answer, since(origin, c.Ended))})
	}
	for _, c := range k.Commands {
		events = append(events, event{c.Sent, "    " + describe(c, origin)})
	}
	slices.SortStableFunc(events, func(a, b event) int { return a.at.Compare(b.at) })
	var trace strings.Builder
	for _, e := range events {
		fmt.Fprintf(&trace, "%8s %s\n", since(origin, e.at), e.text)
	}
	return trace.String()
}

func describe(c wire.Command, origin time.Time) string {
	text := fmt.Sprintf("port %d to %s: %.24q arrived %s, reply %.120q answered %s",
		c.Client.Port(), c.Server.Addr(), c.Args[:2], since(origin, c.Arrived), c.Reply, since(origin, c.Answered))
	switch {
	case !c.Answered.IsZero() || c.Closed.IsZero():
		return text
	case c.ClosedByServer:
		return text + ", closed by the server " + since(origin, c.Closed)
	}
	return text + ", closed by the client " + since(origin, c.Closed)
}

func since(origin, t time.Time) string {
	if t.IsZero() {
		return "never"
	}
	return fmt.Sprintf("%.4f", t.Sub(origin).Seconds())
}
