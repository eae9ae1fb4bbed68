package status

import (
	"sync"
	"time"
)

// pace is how many commands a second INFO tells of: since it was last asked, a
// second ago or longer. Its zero value is ready.
type pace struct {
	mu     sync.Mutex
	count  uint64
	at     time.Time
	latest uint64
}

func (p *pace) perSecond(count uint64, now time.Time) uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if past := now.Sub(p.at); past >= time.Second {
		if !p.at.IsZero() {
			p.latest = uint64(float64(count-p.count) / past.Seconds())
		}
		p.count, p.at = count, now
	}
	return p.latest
}
