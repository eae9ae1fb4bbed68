package pipeline

// usage counts the bytes that a connection buffers. It is guarded by the pipeline's mutex.
type usage struct {
	held        int64 // committed commands and their replies
	largest     int   // decaying maximum of reply sizes
	pushed      int   // push messages
	transaction int   // see [Owner.Buffered]
	serving     int   // see [Pipeline.Serving]
	outgoing    int   // replies copied to the output buffer of a slow client
	backlogged  int   // the backlog, including the chunk that is being written
	reported    int64 // the total last reported to [Config.Held]
}

// accountStep is the smallest change that is reported, so most connections report nothing.
const accountStep = 16 << 10

// SizeOf returns about how much memory a parsed command holds.
func SizeOf(args [][]byte) (size int) {
	const overhead = 24 + 8 // a slice header, and the framing
	for _, arg := range args {
		size += overhead + len(arg)
	}
	return size
}

// account reports the total if it has changed enough. The mutex is held.
func (p *Pipeline) account() {
	total := p.held + int64(p.pushed+p.transaction+p.outgoing+p.backlogged+p.serving)
	if delta := total - p.reported; !p.finished && (delta >= accountStep || -delta >= accountStep) {
		p.reported = total
		p.cfg.Held(int(delta))
	}
}

// accountReply replaces the expected size of a reply by its real size. The mutex is held.
func (p *Pipeline) accountReply(s *Slot) {
	p.held += s.reweigh()
	p.largest = max(len(s.Reply), p.largest-p.largest/64)
	p.account()
}

// reweigh updates s.held and returns the change.
func (s *Slot) reweigh() int64 {
	was := s.held
	s.held = s.size + len(s.Reply) + s.queuedBytes + min(s.fetched, len(s.Reply)) // the job keeps the values that it has fetched
	return int64(s.held - was)
}

// Charge accounts extra bytes to an uncommitted slot. Reader only.
func (s *Slot) Charge(bytes int) {
	s.size += bytes
	s.p.uncommitted += s.reweigh()
}

// Serving counts a large command while the reader holds it. The reader can wait for a long
// time: for earlier replies, or for the data backend to read. Reader only.
func (p *Pipeline) Serving(size int) {
	if size < accountStep && p.serving == 0 { // only the reader writes serving
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.serving = size
	p.account()
}

// AwaitEviction precedes a large allocation. While the memory limit is exceeded, it waits for the evicted
// connections to end, which depends on no client. It reports whether this connection has survived.
func (p *Pipeline) AwaitEviction() bool {
	for excess := p.cfg.Excess(); excess != nil; excess = p.cfg.Excess() { // other waiters may have taken the room
		select {
		case <-excess:
		case <-p.alive.Done():
			return false
		}
	}
	return !p.State().Dead
}

// Memory returns the bytes that closing the connection would free.
func (p *Pipeline) Memory() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dead {
		return 0
	}
	return p.reported + int64(p.conn.Held())
}

// ReleaseMemory removes a closed connection from the accounting.
func (p *Pipeline) ReleaseMemory() {
	p.mu.Lock()
	held := p.reported
	p.finished, p.reported = true, 0
	p.mu.Unlock()
	p.cfg.Held(-int(held) - p.conn.Held())
}
