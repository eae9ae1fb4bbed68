package pubsub

// Stats counts the messages and subscriptions of clients. It excludes the
// traffic between proxies.
type Stats struct {
	Published   uint64 // messages that a quorum of masters accepted
	Unpublished uint64 // messages that reached no quorum
	Received    uint64 // messages passed on, once per matching topic
	Copies      uint64 // duplicates from other masters, which were dropped
	Channels    int    // currently subscribed
	Patterns    int    // currently subscribed
}

// Stats returns the current counts. Its cost is linear in the number of topics.
func (b *Bus) Stats() (s Stats) {
	s.Published, s.Unpublished = b.Published()
	b.mu.Lock()
	defer b.mu.Unlock()
	s.Received, s.Copies = b.received, b.duplicates
	for topic := range b.topics {
		switch {
		case topic.Pattern:
			s.Patterns++
		case !topic.Shard:
			s.Channels++
		}
	}
	return s
}

// count records an incoming message. The caller holds b.mu.
func (b *Bus) count(topic Topic, first bool) {
	switch {
	case topic.isInternal():
	case first:
		b.received++
	default:
		b.duplicates++
	}
}
