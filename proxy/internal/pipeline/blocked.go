package pipeline

import (
	"errors"
	"net"
	"os"
	"slices"
	"time"

	"redlock-proxy/proxy/internal/wire"
)

// errRenewing interrupts a write, because a grant has become late while the socket was full.
var errRenewing = errors.New("a grant is being renewed")

// countOutput counts a batch that the socket has not accepted. It must not be left to a new goroutine,
// because thousands of other connections may copy their output before that runs. It reports whether the
// connection is alive.
func (p *Pipeline) countOutput() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.outgoing = p.out.Len()
	p.account()
	p.progress.Broadcast()
	return !p.dead
}

// writeBlocking waits until the client has accepted the batch, then continues with write.
func (p *Pipeline) writeBlocking() {
	for !p.out.Empty() {
		now := p.announce()
		err := p.awaitSocket(&p.out, p.claimAgain)
		p.settle(now)
		if err == errRenewing {
			err = p.awaitRenewals()
		}
		if err != nil {
			p.logWriteError(err)
			p.fail()
			return
		}
	}
	p.finishBatch()
	p.write(allBatches)
}

// awaitSocket writes more output. The write timeout does not run while the client is still sending.
func (p *Pipeline) awaitSocket(out *wire.Writer, check func() error) (err error) {
	for left := p.cfg.WriteTimeout; left > 0; left = p.cfg.WriteTimeout - p.conn.Silence() {
		began := time.Now() // crypto/tls fails at once after its first timeout
		if err = out.Wait(left, check); !errors.Is(err, os.ErrDeadlineExceeded) || !p.Buffers.Load() || time.Since(began) < left {
			break
		}
	}
	return err
}

// claimAgain checks that the undelivered part of the batch may still be sent. A renewed job must
// give the same reply, because the client may have its beginning.
func (p *Pipeline) claimAgain() (err error) {
	for _, s := range p.batch[p.settled:] {
		s.renewing = s.job != nil && !s.job.Claim()
		if s.renewing {
			err = errRenewing
		} else if s.job != nil && !p.out.Has(s.start, s.Reply) {
			return wire.ErrLate
		}
	}
	return err
}

// awaitRenewals waits until the late jobs of the batch have completed again. The other slots count
// as ready meanwhile, because a repeated job may wait for them or rewind them.
func (p *Pipeline) awaitRenewals() error {
	p.retrying.Store(p.batch[len(p.batch)-1].seq + 1)
	p.putBack(slices.DeleteFunc(slices.Clone(p.batch), func(s *Slot) bool { return s.renewing }))
	p.mu.Lock()
	for !p.dead && slices.ContainsFunc(p.batch, func(s *Slot) bool { return !s.ready }) {
		p.progress.Wait()
	}
	if p.dead {
		p.mu.Unlock()
		return net.ErrClosed
	}
	if slices.ContainsFunc(p.batch, func(s *Slot) bool { return s.changed }) {
		p.mu.Unlock()
		return wire.ErrLate // another client may have held the lock, and no invalidation can precede the reply now
	}
	for _, s := range p.batch {
		s.ready, s.taken = false, true
	}
	p.mu.Unlock()
	for _, s := range p.batch[p.settled:] {
		if unconfirmed, outlived := s.outlivedTerm(); outlived && (unconfirmed == nil || !p.cfg.Moves.Confirm(unconfirmed)) {
			return wire.ErrLate
		}
	}
	return nil
}

// timeoutText names the limit that has kept a client from sending the rest of its pipeline, if any.
func (p *Pipeline) timeoutText() string {
	const text = "disconnected a client that did not read its replies within --write-timeout"
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case !p.stalled || p.mayGrow(p.conn.Held()):
		return text
	case p.Buffers.Load():
		return text + "; its pipeline was paused near --maxmemory-clients"
	}
	return text + "; its pipeline was paused at --client-output-buffer-limit or --max-in-flight"
}
