package pipeline

import (
	"slices"
	"sort"
)

// Jobs that need a large value start again one at a time, the earliest first, and only as fast as
// their client reads. The connections thus take turns, and replies cannot pile up.

const (
	// PacedFetch is the size from which a fetch waits for the client.
	PacedFetch = 256 << 10
	// fetchWindow bounds the bytes that a connection fetches ahead of its first unanswered command.
	fetchWindow = 4 << 20
)

// Fetch is a job's position in the queue.
type Fetch struct {
	// Waited says that the client or a budget has delayed this fetch. The job sets it if it blocks.
	Waited bool

	slot  *Slot
	seq   uint64
	size  int
	start func(*Fetch)
}

// fetchQueue is guarded by the pipeline's mutex.
type fetchQueue struct {
	waiting []*Fetch // by seq
	running bool     // a goroutine is starting the fetches
	end     uint64   // follows the last slot that has queued a fetch; that slot may be uncommitted
}

// Fetch queues start, which may block, and which is called even if the connection dies.
// Any goroutine may call it.
func (s *Slot) Fetch(size int, start func(*Fetch)) {
	p, q := s.p, &s.p.fetches
	p.mu.Lock()
	defer p.mu.Unlock()
	at := sort.Search(len(q.waiting), func(i int) bool { return q.waiting[i].seq > s.seq })
	q.waiting = slices.Insert(q.waiting, at, &Fetch{slot: s, seq: s.seq, size: size, start: start})
	q.end = max(q.end, s.seq+1)
	if q.running {
		p.progress.Broadcast()
		return
	}
	q.running = true
	go func() {
		for f := p.nextFetch(false); f != nil; f = p.nextFetch(f.Waited) {
			f.start(f)
		}
	}()
}

// nextFetch waits until the first fetch may start, and returns nil if there is none. waited says
// that the previous one was delayed, and with it those in the queue.
func (p *Pipeline) nextFetch(waited bool) *Fetch {
	p.Served()
	p.mu.Lock()
	defer p.mu.Unlock()
	q := &p.fetches
	if len(q.waiting) == 0 {
		q.waiting, q.running = nil, false
		return nil
	}
	for !p.dead && p.mustWait(q.waiting[0]) {
		waited = true
		p.progress.Wait()
	}
	f := q.waiting[0]
	q.waiting[0], f.Waited = nil, waited
	q.waiting = q.waiting[1:]
	if !p.dead {
		f.slot.fetched += f.size
	}
	return f
}

// mustWait reports whether the socket has yet to take some output, or other replies fill the window.
// The mutex is held.
func (p *Pipeline) mustWait(f *Fetch) bool {
	switch {
	case f.size < PacedFetch:
		return false
	case p.backlogged+p.outgoing > 0:
		return true
	case f.seq == p.head:
		return false
	}
	ahead := 0
	for seq := p.head; seq < max(p.committed, p.fetches.end); seq++ {
		switch s := *p.at(seq); {
		case s.heldBy != nil && !s.ready:
			return false // an earlier job awaits its outcome, which may need a fetch
		case s.ready:
			ahead += min(s.fetched, (s.held-s.size)/2) // held counts a fetched value twice
		case s != f.slot:
			ahead += s.fetched
		}
	}
	return ahead >= PacedFetch && ahead+f.size >= fetchWindow
}
