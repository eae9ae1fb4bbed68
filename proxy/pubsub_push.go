package proxy

import (
	"errors"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/pubsub"
	"redlock-proxy/resp"
)

// Messages go to a connection beside its pipeline of replies: whoever has the turn
// to write appends those that wait to the replies that are ready, so they come
// between two replies, and a message never waits for a command that is on its
// way to the masters.

// message is one message on its way to one subscriber. Subscribers share what
// the bus delivered.
type message struct {
	to *listener // nil: the payload is encoded in RESP3 already
	*pubsub.Message
}

// messageOverhead is about what a waiting message costs beside its text.
const messageOverhead = 64

func (m *message) size() int { return messageOverhead + len(m.Channel) + len(m.Payload) }

var errUnread = errors.New("pub/sub output buffer limit exceeded")

// push hands a message to the connection. It never blocks. A client for which
// more than Config.MaxPushed bytes wait is cut off; Redis's default is the same,
// over a minute.
func (s *session) push(m message) {
	p := &s.pipeline
	p.mu.Lock()
	if p.dead {
		p.mu.Unlock()
		return
	}
	p.pushes = append(p.pushes, m)
	p.pushed += m.size()
	s.weigh()
	slow := p.pushed > s.srv.cfg.MaxPushed && len(p.pushes) > 1
	mine := false
	if slow {
		mine = p.kill()
	} else {
		mine = p.takeTurn()
	}
	p.mu.Unlock()
	switch {
	case slow:
		go s.cutOff(mine)
	case mine:
		go s.writeSoon()
	}
}

// cutOff is the rest of [session.kill] for a client that does not read.
func (s *session) cutOff(mine bool) {
	s.noteSlow(errUnread)
	s.conn.Close()
	if mine {
		s.bury()
	}
}

// takePushes appends to list the messages that wait, some 64 KiB at most. The
// lock is held.
func (p *pipeline) takePushes(list []message) []message {
	if p.torn {
		return list
	}
	n, size := 0, 0
	for n < len(p.pushes) && size < maxWrite {
		size += p.pushes[n].size()
		n++
	}
	list = append(list, p.pushes[:n]...)
	clear(p.pushes[:n])
	p.pushed -= size
	if p.pushes = p.pushes[n:]; len(p.pushes) == 0 {
		p.pushes = nil
	}
	return list
}

// addMessages puts the messages that were taken into the writer's buffer,
// except those that are not wanted any more.
func (s *session) addMessages() {
	for i := range s.messages {
		switch m := &s.messages[i]; {
		case m.to == nil && s.pushProto == 3:
			s.out.Add(append(s.out.Spare(), m.Payload...))
		case m.to != nil && m.to.state.Load() == listenerHears:
			s.out.Add(m.append(s.out.Spare(), s.pushProto))
		}
	}
	clear(s.messages)
	s.messages = s.messages[:0]
}

// append appends the message as Redis sends it.
func (m *message) append(dst []byte, proto int) []byte {
	if m.to.topic == nil { // of MONITOR
		return resp.AppendStatus(dst, m.Payload)
	}
	if m.Topic.Pattern {
		dst = resp.AppendPush(dst, proto, 4)
		dst = resp.AppendBulkString(dst, "pmessage")
		dst = resp.AppendBulkString(dst, m.Topic.Name)
	} else {
		dst = resp.AppendPush(dst, proto, 3)
		dst = resp.AppendBulkString(dst, "message")
	}
	dst = resp.AppendBulkString(dst, m.Channel)
	return resp.AppendBulkString(dst, m.Payload)
}

// acknowledged lets the subscriptions of a claimed reply hear from now on.
func (req *request) acknowledged() {
	for _, l := range req.listeners {
		l.state.CompareAndSwap(listenerNew, listenerHears)
	}
}

// publish sends the messages of the script or transaction of the request does, once for each
// time it is decided.
func (req *request) publish() {
	if req.published {
		return
	}
	req.published = true
	req.released()
	for _, p := range req.lock.Publications() {
		req.s.srv.hub.bus.Publish(string(p.Channel), string(p.Payload), nil)
	}
	if len(req.ops) == 1 && req.ops[0].Outcome.Applied {
		req.s.signal(req.lock.DB, req.lock.Signals())
	}
}

// isFinal reports whether the outcome holds whatever becomes of the reply, as
// that of a release does: then nobody who waits for its message has to wait for
// the replies before it, or suffers if the client is gone. What created or
// extended a lock holds once it is claimed.
func (req *request) isFinal() bool {
	for i := range req.ops {
		op := &req.ops[i]
		deletes := len(op.Swap.And) == 0 && op.Swap.Leaf(op.Outcome.Case).Effect == redlock.Delete
		if op.Outcome.Applied && !deletes {
			return false
		}
	}
	return true
}
