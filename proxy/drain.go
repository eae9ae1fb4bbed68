package proxy

import (
	"errors"
	"io"
	"time"

	"redlock-proxy/proxy/internal/wire"
	"redlock-proxy/proxy/status"
)

// A client that finds its connection closed while it sends a command cannot
// know what became of that command. So a server behind a load balancer takes
// leave in steps, in which clients lose nothing:
//
//  1. /readyz says that it is going away. Everybody is still served, also those
//     that the balancer sends until it has noticed.
//  2. After half of the drain time, a connection is closed right behind the
//     reply to a lock command if its client waits for nothing else. A client
//     that looks at a connection before it uses it connects anew, to another
//     proxy. It looks by PING perhaps, or is still logging in, or sends a script
//     again that was not known: so the end never comes behind other replies.
//     A quarter of the drain time later, the idle ones are closed, so that the
//     end cannot fall between such a PING and the command that follows it.
//  3. At the end the rest is closed: what is silent at once, what has commands
//     in flight behind their replies.
//
// In front of each end comes [session.linger], so that a command that crosses it
// is not executed, and what was answered arrives.

// drainReport is how often a long drain tells how far it is.
const drainReport = 5 * time.Second

// drain goes on serving for c.DrainTime, in steps 1 and 2. It ends early with
// the error of a server that failed.
func drain(c Config, server *Server, pages *status.Server, failed <-chan error) error {
	pages.Drain()
	server.handOver()
	if c.DrainTime <= 0 {
		return nil
	}
	c.Logger.Info("draining: /readyz returns 503; clients are still served",
		"time", c.DrainTime, "connections", server.clients.Count())
	part, idle, end := time.After(c.DrainTime/2), time.After(c.DrainTime/4*3), time.After(c.DrainTime)
	stop := time.Now().Add(c.DrainTime)
	report := time.Tick(drainReport)
	for {
		select {
		case err := <-failed:
			return err
		case <-part:
			server.Part()
			c.Logger.Info("draining: closing each connection after its next reply", "connections", server.clients.Count())
		case <-idle:
			server.partIdle()
		case <-report:
			c.Logger.Info("draining", "left", time.Until(stop).Round(time.Second), "connections", server.clients.Count())
		case <-end:
			return nil
		}
	}
}

// Part makes every session that there is end behind its next reply to a lock
// command, unless its client has a transaction open or listens for messages. Whoever has a
// lock kept gets that reply now. New ones are not concerned: whoever still connects has not
// been told to go elsewhere.
func (s *Server) Part() {
	for _, sess := range s.list() {
		if sess.parting.Store(!sess.isInner); sess.pipeline.Renews() {
			sess.park() // and the reader ends instead
		}
	}
}

// partIdle wakes the readers of parting sessions that wait for no reply. Each ends
// if its last command was a lock command; see [session.isOver].
func (s *Server) partIdle() {
	for _, sess := range s.list() {
		if sess.parting.Load() && sess.pipeline.State().Pending == 0 {
			sess.park()
		}
	}
}

// quietTime is how long a connection has to be silent at the end for being
// closed: what has arrived meanwhile is served.
const quietTime = 10 * time.Millisecond

// drain makes the reader end when it has served what has arrived. Replies of
// commands it has read are still written.
func (s *session) drain() {
	quiet := quietTime
	if all := s.srv.cfg.ShutdownTimeout; all > 0 {
		quiet = min(quiet, all/2)
	}
	s.pipeline.Drain()
	s.conn.SetReadDeadline(time.Now().Add(quiet))
	if s.pipeline.State().Closing { // else the reader does
		s.data.CloseWrite()
	}
}

var errDraining = errors.New("the server is shutting down")

// beginBatch prepares for a batch that may be the last. Its reply and the end of the
// connection must arrive together, or a busy client sends its next command in between.
func (s *session) beginBatch(commands int) {
	if s.mayPart = s.parting.Load(); s.mayPart && commands == 1 && s.pipeline.State().Pending == 0 {
		wire.Cork(s.conn, true)
	}
}

// isOver reports whether the reader has to end instead of reading on.
func (s *session) isOver() bool {
	return s.pipeline.Draining() ||
		s.parting.Load() && (s.mayPart || s.parked || s.pipeline.Renews()) &&
			s.pipeline.Accessed() && !s.tx.Local() && !s.locks.Watching() && !s.data.InTransaction() && len(s.listening) == 0
}

// lingerTime is how long a connection that the server closes is still read: a
// command that crosses the end takes a round trip to come in.
const lingerTime = 200 * time.Millisecond

// linger closes a connection so that its client reads every reply and then the
// end. A connection that is simply closed with something unread is reset, and
// replies on their way may be lost with it. What comes in now is thrown away:
// to send it again elsewhere is safe.
func (s *session) linger() {
	defer s.srv.lingering.Done()
	defer s.conn.Close()
	conn := wire.Unguarded(s.conn)
	half, ok := conn.(wire.HalfCloser)
	if !ok || half.CloseWrite() != nil {
		return
	}
	conn.SetReadDeadline(time.Now().Add(lingerTime))
	_, _ = io.Copy(io.Discard, conn)
}

// cutOff is drain with an entry in the journal.
func (s *session) cutOff(why status.Cut, text string) {
	if !s.pipeline.Draining() {
		s.srv.journal.CutOff(s, why, text, nil)
	}
	s.isCutOff.Store(true)
	s.drain()
}

// BackendReplaced implements [forward.Owner].
func (s *session) BackendReplaced() {
	s.cutOff(status.CutBackend, "disconnected a client that uses WAIT, because the data backend that took its writes was replaced")
}
