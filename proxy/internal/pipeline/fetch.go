package pipeline

import (
	"slices"
	"sort"
)

// Jobs that need a large value start again one at a time, the earliest first, and only as fast as
// their client reads. The connections thus take turns, and replies cannot pile up.

// maxUnwritten is how many bytes of finished replies may wait for an earlier job before fetches pause.
const maxUnwritten = 1 << 20

// Fetch is a job's place in the queue.
type Fetch struct {
	// Waited says that the client or a budget has delayed this fetch. The job sets it if it blocks.
	Waited bool

	seq   uint64
	paced bool
	start func(*Fetch)
}

// fetchQueue is guarded by the pipeline's mutex.
type fetchQueue struct {
	waiting []*Fetch // by seq
	running bool
}

// Fetch queues start, which may block, and which is called even if the connection dies. A paced fetch
// also waits for the client. Any goroutine may call it.
func (s *Slot) Fetch(paced bool, start func(*Fetch)) {
	p, q := s.p, &s.p.fetches
	p.mu.Lock()
	defer p.mu.Unlock()
	at := sort.Search(len(q.waiting), func(i int) bool { return q.waiting[i].seq > s.seq })
	q.waiting = slices.Insert(q.waiting, at, &Fetch{seq: s.seq, paced: paced, start: start})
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
		*q = fetchQueue{}
		return nil
	}
	for !p.dead && q.waiting[0].paced && p.hasUnreadReplies(q.waiting[0].seq) {
		waited = true
		p.progress.Wait()
	}
	f := q.waiting[0]
	q.waiting[0], f.Waited = nil, waited
	q.waiting = q.waiting[1:]
	return f
}

// hasUnreadReplies reports whether the socket has yet to take some output, or large replies wait
// for a job before seq. The mutex is held.
func (p *Pipeline) hasUnreadReplies(seq uint64) bool {
	if p.backlogged+p.outgoing > 0 {
		return true
	}
	unwritten := 0
	for i := p.head; p.head < seq && i < p.committed; i++ {
		if s := *p.at(i); s.ready {
			unwritten += s.held - s.size
		} else if s.heldBy != nil {
			return false // an earlier job awaits its outcome, which may need a fetch
		}
	}
	return unwritten > maxUnwritten
}
