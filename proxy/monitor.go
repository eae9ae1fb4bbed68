package proxy

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/internal/redact"
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/redlock/pubsub"
	"redlock-proxy/resp"
)

// MONITOR shows every command that clients send to this proxy, as Redis does: with
// its arguments, tokens too, but for passwords. So it is for administrators.

// monitors are the connections that see commands. Its zero value has none.
type monitors struct {
	count atomic.Int32
	mu    sync.Mutex
	open  map[*session]*listener
}

// monitor lets the connection see commands once it has read its OK.
func (s *session) monitor(slot *pipeline.Slot) {
	m := &s.srv.monitors
	m.mu.Lock()
	l := m.open[s]
	if l == nil {
		l = &listener{s: s}
		if m.open == nil {
			m.open = map[*session]*listener{}
		}
		m.open[s] = l
		m.count.Add(1)
	}
	m.mu.Unlock()
	slot.OnClaim = func(*pipeline.Slot) { l.acknowledge() }
	slot.Answer(resp.AppendStatus(slot.Reply, "OK"))
}

// remove ends what a connection sees.
func (m *monitors) remove(s *session) {
	if m.count.Load() == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if l := m.open[s]; l != nil {
		l.state.Store(listenerClosed)
		delete(m.open, s)
		m.count.Add(-1)
	}
}

// silence makes connections see nothing more whose users may not any more, and returns them.
func (m *monitors) silence() (ended []*session) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for s, l := range m.open {
		if a, _ := s.Login(); !a.Rights().MayRun("monitor") {
			l.state.Store(listenerClosed)
			ended = append(ended, s)
		}
	}
	return ended
}

// show shows a command of s to those who want to see it.
func (m *monitors) show(s *session, args [][]byte) {
	if m.count.Load() == 0 || strings.EqualFold(string(args[0]), "auth") || strings.EqualFold(string(args[0]), "hello") {
		return
	}
	line := monitored(s.now, s.DB, s.Addr(), args)
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, l := range m.open {
		if l.state.Load() == listenerHears && (l.s != s || !strings.EqualFold(string(args[0]), "reset")) {
			l.s.pipeline.Push(l, &pubsub.Message{Payload: line})
		}
	}
}

// monitored is a command in Redis's form.
func monitored(at time.Time, db int, addr string, args [][]byte) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d.%06d [%d %s]", at.Unix(), at.Nanosecond()/1000, db, addr)
	for i, arg := range args {
		if mayBePassword(args, i) {
			arg = []byte(redact.Hidden)
		}
		b.WriteString(` "`)
		for _, c := range arg {
			switch {
			case c == '"' || c == '\\':
				b.WriteString(`\` + string(c))
			case c < ' ' || c > '~':
				fmt.Fprintf(&b, `\x%02x`, c)
			default:
				b.WriteByte(c)
			}
		}
		b.WriteByte('"')
	}
	return b.String()
}

// mayBePassword reports whether MONITOR must hide argument i of a command.
func mayBePassword(args [][]byte, i int) bool {
	is := func(at int, word string) bool { return bytes.EqualFold(args[at], []byte(word)) }
	switch {
	case i < 2:
		return false
	case is(0, "redlock"):
		return (is(1, "masters") || is(1, "admit") || is(1, "move")) && redact.Suspect(string(args[i]))
	case is(0, "migrate"):
		return i > 5 // its options
	}
	return i > 2 && (is(0, "config") && is(1, "set") || is(0, "acl") && is(1, "setuser"))
}
