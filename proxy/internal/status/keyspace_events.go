package status

import (
	"fmt"
	"time"
)

const (
	noLockEvents     = "keyspace notifications are not sent for lock keys"
	lockEventsAdvice = "poll the lock, or publish a message when releasing it"
)

// SubscribedToLockEvents reports a subscription to keyspace notifications that will not
// arrive. Subscriptions are long-lived, so the latest one stays in REDLOCK STATUS.
func (j *Journal) SubscribedToLockEvents(c Client, channel string) {
	channel = fmt.Sprintf("%.128s", channel)
	j.tell(c, noLockEvents, misusePause, noLockEvents, "channel", channel, "what_to_do", lockEventsAdvice)
	j.lockEvents.Store(&misuse{time.Now(), fmt.Sprintf("%s subscribed to %q", who(c), channel)})
}

// lockEventsLine is the warning in REDLOCK STATUS, if there was such a subscription.
func (j *Journal) lockEventsLine() string {
	m := j.lockEvents.Load()
	if m == nil {
		return ""
	}
	return fmt.Sprintf("%s %s ago, but %s; %s.", m.text, wholeSeconds(time.Since(m.at)), noLockEvents, lockEventsAdvice)
}
