package proxy

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/proxy/internal/status"
)

// memory is what the buffers of all connections hold together: commands that
// are not whole, commands and replies in the lines, messages, and transactions.
// Each connection counts to some KiB exact, so most count for nothing.
type memory struct {
	limit    int64 // 0: none
	held     atomic.Int64
	evicting atomic.Int32 // how often there was reason to, since evict began
	unowned  int64        // the part of held that a test has added without a connection; guarded by Server.mu

	// See memory_wait.go.
	fall     atomic.Pointer[chan struct{}]
	turn     chan struct{} // full while a command is the first in the queue; guards admitted
	admitted time.Time     // when the latest command left the queue with room

	socketsFillLimit func() bool // nil without a limit in cgroup v2; see memory_sockets.go
}

func newMemory(limit int) memory {
	return memory{limit: int64(limit), turn: make(chan struct{}, 1)}
}

var errEvicted = errors.New("too much memory in use")

// holds notes that connections hold so much more, or less. With more than
// Config.MaxMemory in all, those that hold most are cut off.
func (s *Server) holds(delta int) {
	held, limit := s.memory.held.Add(int64(delta)), s.memory.limit
	if !s.isSentinel() {
		s.journal.Holds(held)
	}
	if held <= limit && delta < 0 {
		s.memory.announceFall()
	}
	if held > limit && limit > 0 && delta > 0 && s.memory.evicting.Add(1) == 1 {
		go func() {
			for done := false; !done; {
				reasons := s.memory.evicting.Load()
				s.evict(limit)
				done = s.memory.evicting.CompareAndSwap(reasons, 0)
			}
		}()
	}
}

// hasRoom reports whether a buffer for a client that is not reading may grow from the given size.
// Such buffers leave a quarter of the limit free, so that they cause no eviction. A large one
// stops earlier, at half of the limit, which leaves room for the pipelines of other clients.
func (s *Server) hasRoom(size int) bool {
	return s.cfg.MaxMemory <= 0 || s.memory.held.Load()+int64(size/2) < int64(s.cfg.MaxMemory/4*3)
}

// evict cuts off the connections that hold most, until the others are within
// the limit. As in Redis, they are told nothing.
func (s *Server) evict(limit int64) {
	type held struct {
		sess  *session
		bytes int64
	}
	var all []held
	total := int64(0)
	for _, sess := range s.list() {
		if n := sess.pipeline.Memory(); n > 0 {
			all = append(all, held{sess, n})
			total += n
		}
	}
	slices.SortFunc(all, func(a, b held) int { return cmp.Compare(b.bytes, a.bytes) })
	// Closing a connection waits for its reader. One at a time, eviction would fall
	// behind the clients that are still sending.
	var closing sync.WaitGroup
	defer closing.Wait()
	for _, h := range all {
		if total <= limit {
			return
		}
		s.journal.CutOff(h.sess, status.CutMemory, "client buffers exceed --maxmemory-clients; disconnected the largest consumer", errEvicted)
		closing.Go(h.sess.pipeline.Kill)
		total -= h.bytes
	}
}

// replyRoom is the size of the largest reply that may be built now. A single one may take the whole
// limit. Several share half of it, because writing copies them, or what the connections leave.
// The reservations of fetches already include their copies, so they count against the whole limit.
func (s *Server) replyRoom() int {
	building, fetching := s.engine.Building(), s.engine.Fetching()
	unreserved := cmp.Or(s.cfg.MaxMemory, math.MaxInt) - fetching
	unused := unreserved - int(s.memory.held.Load())
	switch {
	case building > 0:
		return min(unreserved/2, unused) - building
	case fetching > 0:
		return unused
	}
	return unreserved
}
