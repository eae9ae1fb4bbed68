package proxy

import (
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/tidwall/redcon"

	"redlock-proxy/proxy/data"
	"redlock-proxy/proxy/internal/pipeline"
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
	row   *pipeline.Slot            // what it is part of, if the next may join that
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
	p.light = passes && len(cmd.Raw) < pipeline.MaxWrite && s.srv.data.MayShare(args)
	leaves := !p.own && (passes && !s.shares() || p.onWay)
	p.own = p.own || leaves
	if (leaves || p.last != before && before != data.Own || s.changesConn(args) || p.onWay) && !s.pipeline.AwaitEmpty() {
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
	p := &s.passage
	empty, replySize := s.pipeline.Load()
	if empty {
		p.count = 0
	}
	p.count++
	return p.light && !s.tx.open && p.count <= pipeline.CommitEvery && p.count*replySize <= pipeline.MaxWrite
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

// passes serves a command that is not, or not only, for locks. It reports false for all
// others.
func (s *session) passes(slot *pipeline.Slot, cmd redcon.Command) bool {
	p := &s.passage
	if s.srv.data == nil || !s.Authed || s.isInner {
		return false
	}
	if p.onWay && s.findLock(slot, cmd) {
		return true
	}
	if passes, handled := s.transactAside(slot, cmd); handled {
		return passes
	}
	switch {
	case p.mixed != "":
		slot.Reject(p.mixed)
	case p.side == data.Both:
		s.passScript(slot, cmd)
	case p.side == data.Own, p.side == data.Locks:
		return false
	case strings.EqualFold(string(cmd.Args[0]), "publish") && len(cmd.Args) == 3:
		s.passMessage(slot, cmd)
	default:
		if p.term == nil {
			s.srv.data.NoteStray(cmd.Args, func() (bool, bool) { return s.isLockScript(cmd.Args) })
		}
		s.pass(slot, cmd.Raw, slot)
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
func (s *session) pass(slot *pipeline.Slot, command []byte, to data.Receiver) bool {
	cacheable := s.MayCache()
	slot.Access(cacheable)
	p := &s.passage
	if p.row != nil && !cacheable && p.row.Seq()+1 == slot.Seq() && p.row.Term == nil && slot.Term == nil && p.light && to == slot && p.used.Join(command, p.row) {
		slot.Remove()
		return true
	}
	for {
		conn, err := s.dataConn()
		switch {
		case err != nil:
			slot.Reply = resp.AppendError(slot.Reply, err.Error())
			slot.Complete()
			return false
		case conn != p.used && !slot.AwaitFirst(): // what went elsewhere is done first
			return false
		case conn.Send(command, &s.pipeline, to):
			if p.used, p.row = conn, nil; p.own && !p.light {
				s.pipeline.Block(nil)
			}
			if p.light && to == slot && s.pipeline.Uncommitted() { // else it may be answered, and another's by now
				p.row = slot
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
			s.pipeline.Kill()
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
	if s.pipeline.State().Dead { // and nobody will close it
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
func (s *session) passScript(slot *pipeline.Slot, cmd redcon.Command) {
	ours, _, _ := s.srv.admin.Run(&s.Client, cmd.Args, nil)
	if _, err := s.dataConn(); err != nil {
		slot.Answer(append(slot.Reply, ours...))
		return
	}
	s.pass(slot, cmd.Raw, &combined{slot: slot, with: func(theirs []byte) []byte {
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
func (s *session) passMessage(slot *pipeline.Slot, cmd redcon.Command) {
	here := s.srv.hub.receivers(string(cmd.Args[1]))
	s.pass(slot, cmd.Raw, &combined{slot: slot, with: func(theirs []byte) []byte {
		n, err := strconv.ParseInt(strings.Trim(string(theirs), ":\r\n"), 10, 64)
		if err != nil {
			return theirs
		}
		return resp.AppendInt(nil, max(n, here))
	}})
}

// combined makes one reply of the data Redis's and our own. It is for short ones.
type combined struct {
	slot   *pipeline.Slot
	with   func(theirs []byte) []byte
	theirs []byte
}

func (c *combined) Receive(piece []byte, last, others bool) {
	if c.theirs = append(c.theirs, piece...); last {
		c.slot.Receive(c.with(c.theirs), true, others)
	}
}

func (c *combined) Cut() { c.slot.Cut() }
