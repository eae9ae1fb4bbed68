package proxy

import (
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/tidwall/redcon"

	"redlock-proxy/proxy/admin"
	"redlock-proxy/proxy/internal/wire"
	"redlock-proxy/proxy/moving"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/pubsub"
	"redlock-proxy/resp"
	"redlock-proxy/resp/commands"
)

// session is one client connection. One goroutine, the reader, runs
// [session.run]; the rest happens where operations are done, see write.go.
type session struct {
	admin.Client
	srv      *Server
	conn     guarded
	pipeline pipeline
	out      wire.Writer
	scripts  scriptQueue

	invalidations invalidations

	detached bool        // redcon has let go of the connection
	grown    atomic.Bool // the reader has served commands on its present stack
	parting  atomic.Bool // the reader has to end when its client waits for nothing
	draining atomic.Bool // the reader has to end

	// The reader's own.
	order    order
	tx       transaction
	now      time.Time     // when the present batch was read
	cached   time.Time     // when it was last noted that values are stored as in a cache
	worked   bool          // the last command was one that a client connects for
	parked   bool          // it only goes on waiting, see [Server.park]
	engaged  bool          // see engage
	waits    uint64        // the place of the last command that may wait for an element of a list
	popWake  chan struct{} // wakes the last command, if that is a [popper]
	quorum   quorum        // of the database of quorumDB
	quorumDB int
	env      *commands.Env // what the present command depends on, by the user's rights
	passage  passage
	isInner  bool // it is another session's, see inner

	listening map[pubsub.Topic]*listener
	patterns  int // of listening

	// Of whoever has the turn to write.
	batch     []*request // what is being claimed and written
	settled   int        // how many of them are in the socket
	messages  []message
	pushProto int // RESP version of messages: that of the last reply
}

// guarded is a connection that returns commands in batches, as they come in;
// [resp.Guard] is one.
type guarded interface {
	net.Conn
	ReadCommands() ([]redcon.Command, error)
	AwaitEnd() error // of the connection; see [resp.Guard.AwaitEnd]
	Authenticated()
	Unauthenticated()
	Held() int // bytes that are read and not returned
	Wake()     // makes ReadCommands or AwaitEnd return resp.ErrWoken
}

// commitEvery is how many commands may be started before finished replies go
// out, though more have been read.
const commitEvery = 64

func newSession(srv *Server, conn guarded) *session {
	s := &session{srv: srv, conn: conn, quorumDB: -1}
	s.pipeline.init()
	s.out.Init(conn)
	srv.admin.Welcome(&s.Client, conn.RemoteAddr().String(), conn.LocalAddr().String())
	s.tellGuard()
	return s
}

// tellGuard lets the guard know which limits apply.
func (s *session) tellGuard() {
	if s.Authed {
		s.conn.Authenticated()
	} else {
		s.conn.Unauthenticated()
	}
}

// run serves the first commands, if there are any, and then what comes in, until
// that fails or the client quits.
func (s *session) run(cmds []redcon.Command) {
	if s.readAll(cmds) {
		go s.run(nil)
		return
	}
	s.end()
}

// readAll reports whether another goroutine has to go on, see [Server.park].
func (s *session) readAll(cmds []redcon.Command) (parked bool) {
	defer s.readerPanicked()
	for len(cmds) == 0 || s.serveAll(cmds) {
		var err error
		if cmds, err = s.read(); err == resp.ErrWoken {
			return true
		}
		if err != nil {
			s.readFailed(err)
			return false
		}
	}
	return false
}

// serveAll starts a batch of commands. It reports whether to read on.
func (s *session) serveAll(cmds []redcon.Command) bool {
	s.now = time.Now()
	s.Touch(s.now)
	if !s.grown.Load() {
		s.grown.Store(true)
	}
	more, size := true, 0
	for i, cmd := range cmds {
		size += len(cmd.Raw)
		s.weighServing(len(cmd.Raw))
		for s.pipeline.full(s.srv.cfg.MaxInFlight, s.srv.cfg.MaxInFlightSize) {
			if !s.awaitHead(s.pipeline.seenHead + 1) {
				return false
			}
		}
		if more = s.serve(cmd); !more {
			break
		}
		if i%commitEvery == commitEvery-1 {
			s.commit()
		}
	}
	s.weighServing(0)
	s.srv.journal.Passed(size, 0)
	return s.commit() && more
}

// serve starts or answers one command. It reports whether to read on.
func (s *session) serve(cmd redcon.Command) bool {
	if !s.awaitUnblocked() || !s.awaitWatched(cmd.Args[0]) || !s.chooseSide(cmd) {
		return false
	}
	req := s.append(len(cmd.Raw))
	s.worked = false
	if s.Tracks() {
		req.noteScript(cmd.Args)
	}
	if s.Authed && !s.isInner {
		s.srv.monitors.show(s, cmd.Args)
	}
	switch {
	case s.Authed && s.forbidden(req, cmd.Args):
	case s.whileListening(req, cmd.Args):
	case s.passes(req, cmd):
	case s.tx.open && s.queue(req, cmd.Args, len(cmd.Raw)):
	case s.blocks(req, cmd.Args):
	case !commands.IsLock(cmd.Args[0]):
		return s.serveUtility(req, cmd.Args)
	case !s.Authed:
		s.answer(req, resp.AppendError(req.reply, admin.ErrNoAuth))
	default:
		s.serveLock(req, cmd.Args)
	}
	return true
}

// append puts a new request at the end of the pipeline.
func (s *session) append(size int) *request {
	req := s.srv.requests.Get().(*request)
	req.s, req.proto, req.read, req.term = s, s.Proto, s.now, s.passage.term
	req.watches = s.tx.watches
	s.pipeline.append(req, size)
	return req
}

// answer completes a request that has not been committed, at once.
func (s *session) answer(req *request, reply []byte) {
	req.reply, req.ready = reply, true
	s.pipeline.weighOwn(req)
}

// serveUtility answers a command that is no lock command.
func (s *session) serveUtility(req *request, args [][]byte) bool {
	authed, account := s.Authed, s.Account
	reply, next, later := s.srv.admin.Run(&s.Client, args, req.reply)
	if s.Authed != authed {
		s.tellGuard()
	}
	if s.Account != account {
		s.forgetAside()
	}
	req.proto = s.Proto // it may have been HELLO
	if s.Wait > 0 {
		s.delay(req, reply)
		return true
	}
	switch next {
	case admin.Apart:
		go s.reply(req, later)
		return true
	case admin.InOrder:
		if s.awaitHead(req.seq) {
			s.reply(req, later)
		}
		return true
	case admin.Transact:
		s.transact(req, args)
		return true
	case admin.Converse:
		s.converse(req, args)
		return true
	case admin.Inspect:
		s.inspect(req, args)
		return true
	case admin.Fence:
		s.fence(req, args)
		return true
	case admin.Keep:
		s.keep(req, args)
		return true
	case admin.Monitor:
		s.monitor(req)
		return true
	case admin.Reset:
		s.resetTransaction()
		s.stopListening()
		s.forgetData()
	}
	s.answer(req, reply)
	return next != admin.Close
}

// reply completes a request with what the masters say.
func (s *session) reply(req *request, later admin.Later) {
	req.reply = later(s.srv.ctx, req.reply)
	s.completed(req)
}

// serveLock starts a lock command. It keeps args: redcon's reader has made a
// copy of the command for us.
func (s *session) serveLock(req *request, args [][]byte) {
	lock := &req.lock
	fault := s.env.Parse(lock, args, s.DB)
	if s.isGrouped(lock, fault) {
		s.startGrouped(req)
		return
	}
	if fault != "" {
		s.srv.journal.Invalid(s, lock.Kind, args, fault)
		s.answer(req, resp.AppendError(req.reply, fault))
		return
	}
	s.startLock(req)
}

// startLock starts what the request's lock asks for.
func (s *session) startLock(req *request) {
	lock := &req.lock
	s.worked, s.Locked, req.cacheable = true, true, s.MayCache()
	if lock.DefaultTTL {
		s.srv.noteDefaultTTL()
	}
	s.noteCached(lock)
	if len(lock.Swaps) == 0 {
		var none redlock.Swap
		reply, _ := lock.Reply(req.reply, req.proto, nil, &none)
		req.publish()
		s.answer(req, reply)
		return
	}
	q, err := s.quorumOf(lock.DB)
	if err != nil {
		s.answer(req, resp.AppendError(req.reply, "ERR "+err.Error()))
		return
	}
	req.prepare(q)
	if s.srv.groups != nil && lock.Counts() && mayBeLock(lock) {
		req.ops[0].Swap.Absent, lock.MayLearn = redlock.Leaf{}, true // what then is up to the group
	}
	req.lookFirst()
	req.mayWait()
	if lock.MayLearn {
		req.deadline = s.deadline(q) // for all rounds together
	}
	if !s.follow(req) {
		s.engage(true)
		if !req.linesUp() {
			req.start()
		}
		s.engage(false)
	}
}

// quorumOf returns the quorum of a database.
func (s *session) quorumOf(db int) (quorum, error) {
	if s.srv.moves.AreElsewhere() {
		return nil, moving.ErrNoData
	}
	if s.quorumDB == db {
		return s.quorum, nil
	}
	q, err := s.srv.open(db)
	if err == nil {
		s.quorum, s.quorumDB = q, db
	}
	return q, err
}

// read waits for the next batch.
func (s *session) read() ([]redcon.Command, error) {
	for {
		if !s.parked { // or that would be a sign of life
			s.limitIdle()
		}
		if s.isOver() {
			return nil, errDraining
		}
		cmds, err := s.conn.ReadCommands()
		s.parked = err == resp.ErrWoken
		if errors.Is(err, os.ErrDeadlineExceeded) && !s.draining.Load() && (s.hasWork() || len(s.listening) > 0) {
			continue // it is the client that waits, for a reply or a message
		}
		return cmds, err
	}
}

// limitIdle sets until when the client has to send something.
func (s *session) limitIdle() {
	if idle := s.srv.cfg.IdleTimeout; idle > 0 {
		s.conn.SetReadDeadline(time.Now().Add(idle))
	}
}

// hasWork reports whether the client waits for a reply.
func (s *session) hasWork() bool {
	s.pipeline.mu.Lock()
	defer s.pipeline.mu.Unlock()
	return s.pipeline.head != s.pipeline.committed
}

// readFailed does what the end of the commands asks for. As with Redis, a
// client that has only closed its side gets the replies to what it has sent.
func (s *session) readFailed(err error) {
	s.noteFault(err)
	if conn := s.passage.conn.Load(); conn != nil && (err != errDraining || s.draining.Load()) {
		conn.CloseWrite() // who only has to part gets the whole of a large reply
	}
	var protocol *resp.ProtocolError
	switch {
	case errors.As(err, &protocol):
		s.answer(s.append(0), resp.AppendError(nil, "ERR "+protocol.Error()))
		s.commit()
	case errors.Is(err, resp.ErrNotRedis):
		s.kill()
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		s.hangUp()
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, resp.ErrSlow), errors.Is(err, errDraining):
	default:
		s.kill()
	}
}

// delay answers a command when its time has come. Only this connection waits: its
// reader is nobody else's.
func (s *session) delay(req *request, reply []byte) {
	wait := s.Wait
	s.Wait = 0
	req.reply = reply
	if !s.commit() {
		return
	}
	select {
	case <-time.After(wait):
	case <-s.srv.ctx.Done():
	}
	s.completed(req)
}
