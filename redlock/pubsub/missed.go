package pubsub

import (
	"encoding/binary"

	"github.com/zeebo/xxh3"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/keyname"
)

// Subscribers cannot tell a master that missed a message from one that lags. They would take its
// next equal message for the missing copy, and so on for as long as the message is repeated.
// Once that has happened to every working master, repeats are lost. So the publisher reports the
// missed messages through that master, as soon as it reaches it again.

// missedTopic is the channel for these reports.
var missedTopic = Topic{Name: keyname.ReservedPrefix + "missed", Shard: true}

// missedReport is the digests of messages that a master may have missed, oldest first.
type missedReport []byte

const digestSize = 8

// digest identifies a message's text in all processes.
func digest(channel, payload string) uint64 {
	return xxh3.HashStringSeed(payload, xxh3.HashString(channel))
}

// parseMissed returns how often each digest occurs in a report.
func parseMissed(r []byte) map[uint64]int {
	counts := map[uint64]int{}
	for ; len(r) >= digestSize; r = r[digestSize:] {
		counts[binary.BigEndian.Uint64(r)]++
	}
	return counts
}

func (r *missedReport) size() int                { return len(*r) }
func (r *missedReport) answered(*link, string)   {}
func (r *missedReport) missed(l *link, _ string) { l.report(*r) }

// appendTo fills the report only now, so that it includes the messages that its batch has skipped.
func (r *missedReport) appendTo(commands []byte, l *link) ([]byte, int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	*r, l.unreported = l.unreported, nil
	if len(*r) == 0 || len(l.bus.links) == 1 { // a single server sends no copies
		return commands, 0
	}
	return dial.AppendCommand(commands, "SPUBLISH", missedTopic.Name, string(*r)), 1
}

// report adds to the report that ends the next batch. It keeps as many messages as subscribers remember.
func (o *outbox) report(r missedReport) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.unreported = append(o.unreported, r...)
	o.unreported = o.unreported[max(0, len(o.unreported)-maxPassed*digestSize):]
}
