package proxy

import (
	"strings"

	"redlock-proxy/proxy/internal/status"
	"redlock-proxy/redlock/membership"
	"redlock-proxy/redlock/pubsub"
)

// dropDataSubscribers disconnects the clients that may have missed a message from the data
// backend. As with Redis, the disconnect is their only sign of the gap.
func (s *Server) dropDataSubscribers(affects func(pubsub.Topic) bool) {
	onMasters := s.topicsOnMasters()
	for _, sess := range s.hub.subscribersOf(func(t pubsub.Topic) bool { return affects(t) && !onMasters(t) }) {
		sess.cutOff(status.CutGap, missedMessages)
	}
}

// topicsOnMasters returns a test for the topics whose messages the masters deliver at present.
func (s *Server) topicsOnMasters() func(pubsub.Topic) bool {
	if s.data == nil {
		return func(pubsub.Topic) bool { return true }
	}
	term := s.moves.Present()
	locksOnMasters := term == nil || term.Place() == membership.OnMasters
	return func(t pubsub.Topic) bool { return locksOnMasters && s.isLockTopic(t) }
}

// isLockTopic reports whether PUBLISH sends all of a topic's messages through the masters.
func (s *Server) isLockTopic(t pubsub.Topic) bool {
	name := t.Name
	if t.Pattern {
		name = strings.ReplaceAll(name, "*", "\x00\x00")
	}
	return !t.Shard && s.data.IsLock([]byte(name))
}

// subscribersOf returns the sessions with an acknowledged subscription to a matching topic.
func (h *hub) subscribersOf(matches func(pubsub.Topic) bool) []*session {
	return h.sessionsOf(func(l *listener) bool { return l.state.Load() == listenerHears && matches(l.topic.Topic) })
}

// sessionsOf returns the session of each listener that matches.
func (h *hub) sessionsOf(matches func(*listener) bool) (sessions []*session) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, t := range h.topics {
		t.mu.Lock()
		for l := range t.listeners {
			if matches(l) {
				sessions = append(sessions, l.s)
			}
		}
		t.mu.Unlock()
	}
	return sessions
}
