package proxy

import "sync"

// pipeline holds the commands of one connection that are not answered yet, oldest
// first. Their places are numbered from 1, for ever:
//
//	head ≤ committed ≤ tail
//
// The reader appends at tail and commits what it has started, in batches.
// Whoever has the turn to write takes committed requests off at head.
type pipeline struct {
	// The reader's own.
	tail     uint64
	unlisted int64  // bytes of requests not committed yet
	seenHead uint64 // head, held and largest when it last looked
	seenHeld int64
	expected int

	mu        sync.Mutex
	ring      []*request // its length is a power of two; only the reader grows it
	head      uint64
	committed uint64
	held      int64 // bytes of committed requests and their replies
	largest   int   // about the largest reply lately
	pushes    []message
	pushed    int   // bytes of pushes
	torn      bool  // a piece of the reply at the head is written: pushes wait for its end
	aside     int   // bytes of the transaction
	serving   int   // bytes of a large command that is parsed but not yet committed
	outgoing  int   // bytes of replies that are copied for a client that does not take them
	weighed   int64 // what of all that counts, see weigh

	turn     bool       // somebody has the turn to write; for good once dead
	dead     bool       // nothing more can be written
	ended    bool       // the reader will append nothing more
	watched  bool       // the reader looks whether the client leaves, until enough is answered
	gone     bool       // it has, or has to
	pressed  bool       // the reader has a command behind all these, see awaitHead
	left     bool       // the session has been taken leave of
	awaiting *pause     // of the last request
	hasRoom  *sync.Cond // requests were taken off, or the pipeline is dead; made when it is waited for
}

const (
	firstRing = 4
	// firstReply is how large a reply is taken to be before there was one: a
	// client may ask for many large values before the first one arrives.
	firstReply = 4 << 10
)

func (p *pipeline) init() {
	p.expected, p.largest = firstReply, firstReply
	p.tail, p.seenHead, p.head, p.committed = 1, 1, 1, 1
}

func (p *pipeline) place(seq uint64) **request { return &p.ring[seq&uint64(len(p.ring)-1)] }

// append puts a request at the end. Only the reader may call it.
func (p *pipeline) append(req *request, size int) {
	if p.tail-p.seenHead == uint64(len(p.ring)) {
		p.grow()
	}
	req.seq, req.args, req.held = p.tail, size, size+p.expected
	p.unlisted += int64(req.held)
	*p.place(p.tail) = req
	p.tail++
}

// takeBack takes the last request off again. Only the reader may call it, and not after commit.
func (p *pipeline) takeBack(req *request) {
	p.tail--
	*p.place(p.tail) = nil
	p.unlisted -= int64(req.held)
}

// grow makes room in the ring, if there is none.
func (p *pipeline) grow() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.seenHead = p.head
	if p.tail-p.head < uint64(len(p.ring)) {
		return
	}
	old := p.ring
	p.ring = make([]*request, max(firstRing, 2*len(old)))
	for seq := p.head; seq < p.tail; seq++ {
		*p.place(seq) = old[seq&uint64(len(old)-1)]
	}
}

// full reports whether the reader has to stop, as far as it has seen.
func (p *pipeline) full(requests int, bytes int) bool {
	return p.tail-p.seenHead >= uint64(requests) || p.seenHeld+p.unlisted >= int64(bytes)
}

// commit makes the reader's requests known. The lock is held.
func (p *pipeline) commit() {
	p.committed = p.tail
	p.held += p.unlisted
	p.unlisted = 0
	p.look()
}

// look updates what the reader knows. The lock is held.
func (p *pipeline) look() { p.seenHead, p.seenHeld, p.expected = p.head, p.held, p.largest }

// weigh counts the reply of a request in the place of what was expected. The lock
// is held.
func (p *pipeline) weigh(req *request) {
	p.held += req.weigh()
	p.largest = max(len(req.reply), p.largest-p.largest/64)
}

// weighOwn is weigh for a request that the reader has not committed.
func (p *pipeline) weighOwn(req *request) { p.unlisted += req.weigh() }

// weigh returns by how much the size of the reply differs from what the request
// was counted for.
func (req *request) weigh() int64 {
	was := req.held
	req.held = req.args + len(req.reply)
	return int64(req.held - was)
}

// isFirst reports whether all before a request is answered.
func (p *pipeline) isFirst(req *request) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.head == req.seq
}

// isReady reports whether a reply can go out. The lock is held.
func (p *pipeline) isReady() bool {
	return p.head < p.committed && (*p.place(p.head)).ready
}

// take appends to batch the requests at the head that are ready, some 64 KiB of
// replies at most, and marks them as not ready: whether they are, a claim will
// tell. They stay in the pipeline. The lock is held.
func (p *pipeline) take(batch []*request) []*request {
	size := 0
	for seq := p.head; seq < p.committed && size < maxWrite; seq++ {
		req := *p.place(seq)
		if !req.ready {
			break
		}
		req.ready = false
		size += len(req.reply)
		if batch = append(batch, req); req.unended {
			break
		}
	}
	return batch
}

// maxWrite is about how many bytes are claimed and written at once.
const maxWrite = 64 << 10

// drop takes n requests off at the head. The lock is held.
func (p *pipeline) drop(n int) {
	for range n {
		at := p.place(p.head)
		p.held -= int64((*at).held)
		*at = nil
		p.head++
	}
	p.wakeReader()
}

// awaitRoom waits until requests were taken off, or a piece of one was written, or the
// pipeline is dead. The lock is held.
func (p *pipeline) awaitRoom() {
	if p.hasRoom == nil {
		p.hasRoom = sync.NewCond(&p.mu)
	}
	p.hasRoom.Wait()
}

// wakeReader ends every awaitRoom. The lock is held.
func (p *pipeline) wakeReader() {
	if p.hasRoom != nil {
		p.hasRoom.Broadcast()
	}
}

// takeTurn takes the turn to write if a reply or a message can go out and nobody
// else has it. The lock is held.
func (p *pipeline) takeTurn() bool {
	if p.turn || !p.isReady() && (len(p.pushes) == 0 || p.torn) {
		return false
	}
	p.turn = true
	return true
}

// over reports, once, that the pipeline is empty and will stay so. The lock is
// held.
func (p *pipeline) over() bool {
	if p.left || !p.ended || p.head != p.committed {
		return false
	}
	p.left = true
	return true
}
