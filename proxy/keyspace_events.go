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
		if strings.HasPrefix(literal, prefix) {
			return true
		}
		// A wildcard may complete the prefix, but a general pattern such as "*" does not count.
		return wild && len(literal) >= len("__key") && strings.HasPrefix(prefix, literal)
	}
	if !names("__keyspace@") || names("__keyevent@") {
		return names("__keyevent@") // an event channel covers all keys
	}
	_, key, found := strings.Cut(topic.Name, ":")
	if s.data == nil || !found { // every key is a lock key, or the topic names no key
		return true
	}
	// A pattern that begins with a wildcard may match lock keys too.
	return s.data.IsLock([]byte(key)) || wild && strings.IndexAny(key, "*?[") == 0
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
