package pubsub

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"redlock-proxy/internal/dial"
)

// A master can refuse a subscription, for example at its maxmemory. The link asks again on the
// same connection, because a new one would lose the subscriptions that the master has.
const (
	retryPause  = time.Second
	deniedPause = 10 * time.Second       // each attempt reaches the master's ACL LOG
	topicPause  = 100 * time.Microsecond // added for each refused topic
)

// Refusals lists the members that still refuse a subscription, each with its last error code.
func (b *Bus) Refusals() (all []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, l := range b.members {
		if len(l.refused) > 0 {
			all = append(all, l.addr.Address+" ("+l.lastCode+")")
		}
	}
	return all
}

// refuse records an error reply, and schedules a retry. The lock is held.
func (l *link) refuse(q question, text string) {
	code := dial.ErrorCode(text)
	isPresence := q.topic == l.bus.presenceTopic()
	pause := retryPause
	if code == "NOPERM" || code == "ERR" {
		pause = deniedPause
	}
	l.retryAt = min(cmp.Or(l.retryAt, never), l.bus.now()+pause)
	if q.seat.set != 0 {
		l.seated[q.owner] = seated{q.seat.key, l.seated[q.owner].set ^ q.seat.set}
	} else if !isPresence {
		l.acked[q.topic] = withheld
	}
	if pause == deniedPause && (isPresence || q.seat.set != 0) { // this affects only the counts
		l.seatless = text
	} else {
		l.outcomes[q.owner], l.lastCode = text+" (redlock-proxy: subscription refused by "+l.addr.Address+")", code
	}
}

// accept records that the master has a topic. The lock is held.
func (l *link) accept(topic Topic) {
	if topic == l.bus.presenceTopic() && l.seatless != "" {
		l.seatless, l.changes = "", slices.AppendSeq(slices.AppendSeq(l.changes, maps.Keys(l.bus.topics)), maps.Keys(l.seated))
	}
	if l.acked[topic] == notYet {
		if l.acked[topic] = l.bus.now(); l.refused[topic] != "" {
			l.resumedAt = max(l.resumedAt, l.bus.now()) // the loss of another link may be noticed late
		}
	}
}

// commit applies the outcomes of a complete batch. The lock is held.
func (l *link) commit() {
	for topic, text := range l.outcomes {
		if l.refused[topic] = text; text == "" {
			delete(l.refused, topic)
		}
	}
	review(l.bus, l.outcomes)
	clear(l.outcomes)
}
