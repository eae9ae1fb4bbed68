package proxy

import (
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/tidwall/redcon"

	"redlock-proxy/proxy/data"
	"redlock-proxy/proxy/moving"
	"redlock-proxy/resp"
	"redlock-proxy/resp/commands"
)

// What is no lock goes to the Redis of Config.Data, see package data: commands as they
// came. They have requests in the pipeline like all others, so replies keep their order; what
// comes in a row is one. A client gets a connection of its own there when it needs one, see
// [session.shares].
//
// What is done keeps its order, too: a lock that is released behind the writes that it
// guards must not be free before them. So where a client changes between locks and data,
// everything before is answered first.

// passage is what a session has of the data Redis. It belongs to the reader.
type passage struct {
	own   bool                      // it does not share a connection any more, …
	conn  atomic.Pointer[data.Conn] // … but has this one, which whoever ends the session closes
	used  *data.Conn                // where the last command went
	row   *request                  // what it is part of, if the next may join that
	count int                       // of commands since none was under way
	side  data.Side                 // of the command that is being served, …
	mixed string                    // … the error if it has keys of both, …
	light bool                      // … and whether it neither waits nor is long
	last  data.Side                 // where the last command with keys was for
	tx    transactionAside

	// For locks that can move, see package moving.
	term   *moving.Term // by which the command is served, nil if it is about no lock
	queued *moving.Term // the same of those in a transaction
	onWay  bool         // the lock has to be looked for
	aside  [2]atomic.Pointer[data.Conn]
}

// chooseSide finds out where a command belongs, and waits if that is not where the last one
// did. It reports whether the connection is still of use.
func (s *session) chooseSide(cmd redcon.Command) bool {
	p, args := &s.passage, cmd.Args
	if s.srv.data == nil || !s.Authed || s.isInner {
		return true
	}
	p.side, p.mixed = s.srv.data.SideOf(args)
	s.findPhase(args)
	before := p.last
	if p.mixed == "" && (p.side == data.Locks || p.side == data.Data) {
		p.last = p.side
	}
	passes := p.side != data.Own && p.side != data.Locks
	p.light = passes && len(cmd.Raw) < maxWrite && s.srv.data.MayShare(args)
	leaves := !p.own && (passes && !s.shares() || p.onWay)
	p.own = p.own || leaves
	if (leaves || p.last != before && before != data.Own || s.changesConn(args) || p.onWay) && !s.awaitAnswered() {
		return false
	}
	if p.side == data.Server && s.dataIsAway() {
		p.side = data.Own // without an answer some clients would not even use locks
	}
	return true
}

// shares reports whether a command can go over a connection that others use, too. They would
// have to wait with it for an element of a list, and behind replies that its client does not
// read: so those that are under way have to be few, and short as far as can be foreseen.
func (s *session) shares() bool {
	p, n := &s.pipeline, &s.passage.count
	if p.tail == p.committed { // the first of those that came together
		p.mu.Lock()
		p.look()
		p.mu.Unlock()
		if p.tail == p.seenHead {
			*n = 0
		}
	}
	*n++
	return s.passage.light && !s.tx.open && *n <= commitEvery && *n*p.expected <= maxWrite
}

// changesConn reports whether a command makes the connection to the data Redis another one,
// by QUIT, RESET or, see [data.Conn.Use], behind SELECT and HELLO. EXEC may be the first that
// is passed on.
func (s *session) changesConn(args [][]byte) bool {
	conn := s.passage.used
	switch {
	case conn == nil || s.passage.side == data.Locks:
		return false
	case s.passage.side == data.Own && !strings.EqualFold(string(args[0]), "exec"):
		return strings.EqualFold(string(args[0]), "reset") || strings.EqualFold(string(args[0]), "quit")
	}
	return !conn.Is(s.DB, s.Proto)
}

// awaitAnswered waits until every command is answered. It reports whether the connection
// is still of use.
func (s *session) awaitAnswered() bool {
	p := &s.pipeline
	return p.tail == p.seenHead || s.awaitHead(p.tail)
}

// passes serves a command that is not, or not only, for locks. It reports false for all
// others.
func (s *session) passes(req *request, cmd redcon.Command) bool {
	p := &s.passage
	if s.srv.data == nil || !s.Authed || s.isInner {
		return false
	}
	if p.onWay && s.findLock(req, cmd) {
		return true
	}
	if passes, handled := s.transactAside(req, cmd); handled {
		return passes
	}
	switch {
	case p.mixed != "":
		s.answer(req, resp.AppendError(req.reply, p.mixed))
	case p.side == data.Both:
		s.passScript(req, cmd)
	case p.side == data.Own, p.side == data.Locks:
		return false
	case strings.EqualFold(string(cmd.Args[0]), "publish") && len(cmd.Args) == 3:
		s.passMessage(req, cmd)
	default:
		if p.term == nil {
			s.srv.data.NoteStray(cmd.Args, func() (bool, bool) { return s.isLockScript(cmd.Args) })
		}
		s.pass(req, cmd.Raw, req)
	}
	return true
}

func (s *session) dataIsAway() bool {
	_, err := s.dataConn()
	return err != nil
}

// isLockScript reports whether a script takes, extends or releases a lock, if it is known.
func (s *session) isLockScript(args [][]byte) (is, known bool) {
	var c commands.Command
	if fault := s.env.Parse(&c, args, s.DB); fault != "" {
		return false, !strings.HasPrefix(fault, "NOSCRIPT")
	}
	switch c.Kind {
	case commands.KindAcquire, commands.KindRenew, commands.KindRelease, commands.KindExtend:
		return true, true
	}
	return false, true
}

// pass sends a command to the data Redis, as part of the request before if it can be. It
// reports false if that Redis is away, which is answered.
func (s *session) pass(req *request, command []byte, to data.Receiver) bool {
	s.worked, req.cacheable = true, s.MayCache()
	p := &s.passage
	if p.row != nil && !req.cacheable && p.row.seq+1 == req.seq && p.row.term == nil && req.term == nil && p.light && to == req && p.used.Join(command, p.row) {
		s.pipeline.takeBack(req)
		req.release()
		s.srv.requests.Put(req)
		return true
	}
	for {
		conn, err := s.dataConn()
		switch {
		case err != nil:
			req.reply = resp.AppendError(req.reply, err.Error())
			s.completed(req)
			return false
		case conn != p.used && !s.awaitHead(req.seq): // what went elsewhere is done first
			return false
		case conn.Send(command, s, to):
			if p.used, p.row = conn, nil; p.own && !p.light {
				s.waits = s.pipeline.tail - 1
			}
			if p.light && to == req && s.pipeline.committed < s.pipeline.tail { // else it may be answered, and another's by now
				p.row = req
			}
			return true
		}
	}
}

// dataConn is the connection to the data Redis, in the client's database.
func (s *session) dataConn() (*data.Conn, error) {
	if !s.passage.own {
		return s.srv.data.Shared(s.srv.ctx, s.ID(), s.DB, s.Proto)
	}
	return s.connAt(&s.passage.conn, func() (*data.Conn, error) {
		if s.passage.tx.busy() { // its server has forgotten that
			s.kill()
		}
		return s.srv.data.Connect(s.srv.ctx, s.DB, s.Proto)
	})
}

// connAt is the connection that is kept at a place, or a new one if that takes no commands.
func (s *session) connAt(at *atomic.Pointer[data.Conn], open func() (*data.Conn, error)) (*data.Conn, error) {
	if conn := at.Load(); conn != nil && !conn.Lost() {
		return conn, conn.Use(s.DB, s.Proto)
	}
	conn, err := open()
	if err != nil {
		return nil, err
	}
	at.Store(conn)
	if s.isDead() { // and nobody will close it
		conn.Close()
	}
	return conn, nil
}

// forgetData is for who begins anew on the same connection.
func (s *session) forgetData() {
	p := &s.passage
	if conn := p.conn.Swap(nil); conn != nil {
		conn.Close()
	}
	p.own, p.used, p.row, p.tx, p.queued = false, nil, nil, transactionAside{}, nil
	s.forgetAside()
}

// leaveData ends what the session has of the data Redis. Any goroutine may call it.
func (s *session) leaveData() {
	for _, at := range [...]*atomic.Pointer[data.Conn]{&s.passage.conn, &s.passage.aside[0], &s.passage.aside[1]} {
		if conn := at.Load(); conn != nil {
			conn.Close()
		}
	}
}

// passScript makes a script known, or forgotten, on both sides: clients do not know that
// there are two. Without the data Redis it is still there for locks.
func (s *session) passScript(req *request, cmd redcon.Command) {
	ours, _, _ := s.srv.admin.Run(&s.Client, cmd.Args, nil)
	if _, err := s.dataConn(); err != nil {
		s.answer(req, append(req.reply, ours...))
		return
	}
	s.pass(req, cmd.Raw, &combined{req: req, with: func(theirs []byte) []byte {
		if theirs[0] == '*' && len(theirs) == len(ours) { // of EXISTS: a script has to be on both
			for i := range theirs {
				theirs[i] = min(theirs[i], ours[i])
			}
		}
		return theirs
	}})
}

// passMessage publishes a message. For the data Redis all clients of this proxy that
// listen are one.
func (s *session) passMessage(req *request, cmd redcon.Command) {
	here := s.srv.hub.receivers(string(cmd.Args[1]))
	s.pass(req, cmd.Raw, &combined{req: req, with: func(theirs []byte) []byte {
		n, err := strconv.ParseInt(strings.Trim(string(theirs), ":\r\n"), 10, 64)
		if err != nil {
			return theirs
		}
		return resp.AppendInt(nil, max(n, here))
	}})
}

// combined makes one reply of the data Redis's and our own. It is for short ones.
type combined struct {
	req    *request
	with   func(theirs []byte) []byte
	theirs []byte
}

func (c *combined) Receive(piece []byte, last, others bool) {
	if c.theirs = append(c.theirs, piece...); last {
		c.req.Receive(c.with(c.theirs), true, others)
	}
}

func (c *combined) Cut() { c.req.Cut() }

// Receive takes the reply of the data Redis, or a piece of it. It does not return before
// the client has taken enough of what it is sent, unless others would wait with it; nothing
// more is read meanwhile.
func (req *request) Receive(piece []byte, last, others bool) {
	s, p := req.s, &req.s.pipeline
	wait := !last && !others
	if len(piece) > firstReply && !others {
		s.Served()
		p.mu.Lock()
		for p.held > int64(s.srv.cfg.MaxInFlightSize) && p.head != req.seq && !p.dead {
			p.awaitRoom()
		}
		p.mu.Unlock()
	}
	req.reply, req.unended = append(req.reply, piece...), wait
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dead {
		return
	}
	req.ready = last || wait // nothing ever waits for it but the client
	p.weigh(req)
	s.weigh()
	if !wait {
		return
	}
	p.mu.Unlock()
	s.Served()
	p.mu.Lock()
	for req.unended && !p.dead {
		p.awaitRoom()
	}
}

// Served writes what has come from the data Redis, as far as it is its turn: all that
// came together at once.
func (s *session) Served() {
	s.pipeline.mu.Lock()
	mine := s.pipeline.takeTurn()
	s.pipeline.mu.Unlock()
	if mine {
		s.write(allBatches)
	}
}

// Cut ends the client's connection, as its Redis would have: what became of the command is
// not known.
func (req *request) Cut() { req.s.kill() }

// goOn takes leave of the requests of a batch that are answered: all but the last if only
// a piece of its reply is written. The pipeline is locked.
func (p *pipeline) goOn(batch []*request) (answered []*request) {
	n := len(batch)
	if p.torn = n > 0 && batch[n-1].unended; !p.torn {
		return batch
	}
	req := batch[n-1]
	req.reply, req.unended = req.reply[:0], false
	p.held += req.weigh()
	return batch[:n-1]
}
