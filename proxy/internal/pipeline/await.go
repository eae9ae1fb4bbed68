package pipeline

import (
	"time"

	"redlock-proxy/internal/wait"
	"redlock-proxy/resp"
)

// Only the reader calls the methods in this file. Those that return a bool report whether
// the connection is still usable.

// AwaitRoom waits until the pipeline is within its limits. It also waits for late grants
// that are being retried, because a new grant would become late while it waited for them.
func (p *Pipeline) AwaitRoom() bool {
	for p.isFull() {
		if !p.awaitHead(p.seenHead + 1) {
			return false
		}
	}
	return p.AwaitBefore(p.retrying.Load())
}

// scarceInFlight replaces [Config.MaxBytes] while memory is scarce. Eviction cannot stop thousands of
// pipelines of small commands, because the commands of a closed connection still take effect.
const scarceInFlight = 32 << 10

// isFull reports whether the next command must wait for an earlier one of this connection.
func (p *Pipeline) isFull() bool {
	commands, bytes := p.tail-p.seenHead, p.seenHeld+p.uncommitted
	if commands >= uint64(p.cfg.MaxCommands) || bytes >= int64(p.cfg.MaxBytes) {
		return true
	}
	return bytes >= scarceInFlight && !p.cfg.HasRoom(0)
}

// AwaitBefore waits until the replies before slot seq are delivered.
func (p *Pipeline) AwaitBefore(seq uint64) bool { return seq <= p.seenHead || p.awaitHead(seq) }

// AwaitEmpty waits until all replies are delivered.
func (p *Pipeline) AwaitEmpty() bool { return p.AwaitBefore(p.tail) }

// AwaitKeys waits until the replies to all commands on some keys are delivered.
func (p *Pipeline) AwaitKeys(db int, keys [][]byte) bool {
	if p.tail == p.seenHead {
		return true
	}
	end := uint64(0)
	p.mu.Lock()
	p.order.index(p, p.tail)
	p.order.indexed = p.tail // the next slot may bypass sequence
	for _, key := range keys {
		if at, ok := p.order.last[hashOf(db, key)]; ok {
			end = max(end, at.seq+1)
		}
	}
	p.mu.Unlock()
	return p.AwaitBefore(end)
}

// AwaitFirst commits the slot and waits until all earlier replies are delivered.
func (s *Slot) AwaitFirst() bool { return s.p.awaitHead(s.seq) }

// Intercept calls run, which executes a command in the last slot, and returns the reply instead of
// sending it. It returns nil if the reply is an error, which the client gets, or the connection is dead.
func (s *Slot) Intercept(run func()) []byte {
	var reply []byte
	p, earlier := s.p, s.OnClaim
	s.OnClaim = func(s *Slot) { // run may pass it on to a later slot
		if earlier != nil {
			earlier(s)
		}
		if !s.Failed() {
			reply, s.Reply = s.Reply, nil
		}
	}
	run()
	if !p.AwaitEmpty() {
		return nil
	}
	return reply
}

// Block marks the last slot as one that may block indefinitely. If wake is not nil, it is
// signaled when the client may have left, and AwaitUnblocked waits for the slot.
func (p *Pipeline) Block(wake chan<- struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.blocking, p.wake = p.tail-1, wake
}

// AwaitUnblocked holds a command back until a blocking command before it is answered.
func (p *Pipeline) AwaitUnblocked() bool {
	if p.wake != nil && !p.AwaitEmpty() {
		return false
	}
	p.wake = nil
	return true
}

// awaitHead commits and waits until head reaches seq. No slot may pause meanwhile, because
// the client has sent a further command.
func (p *Pipeline) awaitHead(seq uint64) bool {
	p.mu.Lock()
	p.stalled = true
	p.mu.Unlock()
	if !p.Commit() {
		return false
	}
	p.monitorClient(seq)
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.head < seq && !p.dead {
		p.awaitProgress()
	}
	p.stalled = false
	p.refresh()
	return !p.dead
}

// monitorClient watches for a disconnect while a blocking command precedes seq, so that
// no element is popped for a client that has left.
func (p *Pipeline) monitorClient(seq uint64) {
	blocked := func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.monitored = p.head < seq && p.head <= p.blocking && !p.dead
		return p.monitored
	}
	if !blocked() {
		return
	}
	_ = p.conn.SetReadDeadline(time.Time{}) // a blocked client is not idle
	err := resp.ErrWoken
	for err == resp.ErrWoken && blocked() && !p.Draining() {
		err = p.awaitDisconnect()
	}
	gone := err != nil && blocked()
	p.mu.Lock()
	p.monitored, p.gone = false, p.gone || gone
	p.mu.Unlock()
	wait.Notify(p.wake)
	p.owner.Unblocked(gone)
}

// awaitDisconnect returns the error that ends the client's input. That input must be read first, so it
// returns nil if there is no memory for more.
func (p *Pipeline) awaitDisconnect() error {
	err := p.conn.AwaitEnd()
	for err == nil && p.mayGrow(p.conn.Held()) {
		err = p.conn.ReadAhead()
	}
	return err
}
