package proxy

import (
	"strings"

	"redlock-proxy/redlock/pubsub"
)

// expectsLockEvents reports whether a subscription asks for keyspace notifications that
// may concern lock keys. Only the data backend sends such notifications.
func (s *Server) expectsLockEvents(topic pubsub.Topic) bool {
	literal, wild := topic.Name, false
	if i := strings.IndexAny(literal, "*?["); topic.Pattern && i >= 0 {
		literal, wild = literal[:i], true
	}
	names := func(prefix string) bool {
		return strings.HasPrefix(literal, prefix) || wild && len(literal) >= len("__key") && strings.HasPrefix(prefix, literal)
	}
	if !names("__keyspace@") || names("__keyevent@") {
		return names("__keyevent@") // an event channel covers all keys
	}
	_, key, found := strings.Cut(topic.Name, ":")
	return s.data == nil || !found || s.data.IsLock([]byte(key)) || wild && strings.IndexAny(key, "*?[") == 0
}

// isEventChannel reports whether a channel, or every channel of a pattern, is for keyspace notifications.
func isEventChannel(name string) bool {
	return strings.HasPrefix(name, "__keyspace@") || strings.HasPrefix(name, "__keyevent@")
}

// eventKey returns the key of a keyspace notification.
func eventKey(m *pubsub.Message) (key []byte, isEvent bool) {
	if m.Topic.Shard || !isEventChannel(m.Channel) {
		return nil, false
	}
	kind, name, isEvent := strings.Cut(m.Channel, "__:")
	if strings.HasPrefix(kind, "__keyevent@") {
		name = m.Payload
	}
	return []byte(name), isEvent
}
