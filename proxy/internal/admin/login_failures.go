package admin

import (
	"maps"
	"net"
	"sync"
	"time"
)

// How long a client waits for the answer to a wrong password: longer with each
// one that comes from its host, until none has for a while.
const (
	firstDelay    = 100 * time.Millisecond
	longestDelay  = 3 * time.Second
	failureMemory = time.Minute
	maxFailures   = 4096 // hosts to remember
)

// loginFailures remembers from where wrong passwords came. Its zero value is
// empty.
type loginFailures struct {
	mu    sync.Mutex
	hosts map[string]loginFailure
}

type loginFailure struct {
	delay time.Duration // after the last one
	at    time.Time
}

// note notes a wrong password, and returns how long its sender is to wait.
func (f *loginFailures) note(addr string, now time.Time) time.Duration {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		host = addr
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	last, known := f.hosts[host]
	if !known {
		f.makeRoom(now)
	}
	delay := firstDelay
	if known && now.Sub(last.at) < failureMemory {
		delay = min(2*last.delay, longestDelay)
	}
	f.hosts[host] = loginFailure{delay, now}
	return delay
}

// makeRoom forgets hosts that have been silent for a while, and all if there are
// too many of the others.
func (f *loginFailures) makeRoom(now time.Time) {
	if len(f.hosts) >= maxFailures {
		maps.DeleteFunc(f.hosts, func(_ string, last loginFailure) bool { return now.Sub(last.at) >= failureMemory })
	}
	if f.hosts == nil || len(f.hosts) >= maxFailures {
		f.hosts = map[string]loginFailure{}
	}
}
