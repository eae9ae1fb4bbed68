package seats

import (
	"sync"
	"time"

	"redlock-proxy/internal/dial"
)

// countsPerSecond limits the counts for PUBLISH, each of which costs a server as much as ten messages.
const countsPerSecond = 1000

// Receivers corrects the replies of PUBLISH with a [Presence.Command] that precedes it.
// The zero value is ready to use.
type Receivers struct {
	mu     sync.Mutex
	left   int
	refill time.Time
}

// MayCount reports whether the next PUBLISH may have a count.
func (r *Receivers) MayCount() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now := time.Now(); !now.Before(r.refill) {
		r.left, r.refill = countsPerSecond, now.Add(time.Second)
	}
	r.left--
	return r.left >= 0
}

// Hidden returns how many subscribers the server's own count lacks, from the reply to the command.
// After an error there is no further count in this second, to spare the server's ACL log.
func (r *Receivers) Hidden(p Presence, reply dial.Reply) (n int64) {
	if reply.IsError() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.left = 0
	}
	for _, seated := range p.read(reply, 1) {
		n += seated[0] - p.visible(seated[0])
	}
	return n
}
