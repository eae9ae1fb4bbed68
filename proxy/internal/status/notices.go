package status

import (
	"maps"
	"net"
	"sync"
	"time"
)

// notices keeps the log short where anybody who can connect could fill it: what
// clients of one address cause is said once in a while. The rest is counted, and
// told with the next line. Its zero value is empty.
type notices struct {
	mu   sync.Mutex
	said map[notice]tally
}

// notice is something that may be said of an address.
type notice struct {
	what string // one word, of few
	host string
}

type tally struct {
	until time.Time // nothing is said
	more  uint64    // that were not told since
}

const (
	noticePause = time.Minute
	maxNotices  = 100 // addresses that are told apart
)

// due reports whether something is to be said now, and how often it was not
// since the last time. Then nothing is said of it until pause is over.
func (n *notices) due(what, addr string, now time.Time, pause time.Duration) (more uint64, due bool) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		host = addr // a Unix socket
	}
	key := notice{what, host}
	n.mu.Lock()
	defer n.mu.Unlock()
	t, known := n.said[key]
	switch {
	case !known && len(n.said) >= maxNotices && !n.forget(now):
		return 0, false
	case now.Before(t.until):
		n.said[key] = tally{t.until, t.more + 1}
		return 0, false
	}
	if n.said == nil {
		n.said = map[notice]tally{}
	}
	n.said[key] = tally{until: now.Add(pause)}
	return t.more, true
}

// forget makes room for other addresses, and reports whether it could.
func (n *notices) forget(now time.Time) bool {
	maps.DeleteFunc(n.said, func(_ notice, t tally) bool { return !now.Before(t.until) })
	return len(n.said) < maxNotices
}

// tell logs what a client has caused, if the same has not been said of its address
// lately, and reports whether it did.
func (j *Journal) tell(c Client, what string, pause time.Duration, text string, more ...any) bool {
	n, due := j.notices.due(what, c.Addr(), time.Now(), pause)
	if !due {
		return false
	}
	if name := c.Name(); name != "" {
		more = append(more, "name", name)
	}
	j.cfg.Logger.Warn(text, append(more, "client", c.Addr(), "others_of_this_address_not_logged", n)...)
	return true
}
