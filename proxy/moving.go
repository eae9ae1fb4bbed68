package proxy

import (
	"errors"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/redcon"

	"redlock-proxy/proxy/data"
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/proxy/moving"
	"redlock-proxy/redlock/membership"
	"redlock-proxy/resp"
	"redlock-proxy/resp/commands"
)

// What is in this file is for locks on their way, see package moving.

const (
	errMovingApart       = "ERR redlock-proxy: locks are moving, and only some of these keys have migrated; retry when REDLOCK MOVE reports completion"
	errMovingTransaction = "ERR redlock-proxy: locks are moving, and a transaction cannot use a key that has not migrated yet; retry after its release"
	errMovingChanges     = "NOQUORUM the key keeps changing during the migration; nothing was changed, try again"
	errElsewhere         = "ERR redlock-proxy: locks are on the Redis of --data, or migrating; complete REDLOCK MOVE MASTERS before using this command"
)

// findPhase finds out by which phase a command is served, if it is about a lock.
func (s *session) findPhase(args [][]byte) {
	p := &s.passage
	p.term, p.onWay = nil, false
	switch {
	case p.side != data.Own || p.queued == nil:
	case strings.EqualFold(string(args[0]), "exec"):
		p.term, p.queued = p.queued, nil
	case strings.EqualFold(string(args[0]), "multi") && !s.inTransaction(args) && !s.locks.Watching():
		p.queued = nil // of one that was not run
	}
	if p.side != data.Locks || p.mixed != "" {
		return
	}
	t := s.srv.moves.Present()
	if t == nil || t.Place() != membership.OnMasters && !s.srv.moves.Serves(t) {
		s.pipeline.AwaitEmpty()
		patience := moving.Patience
		if t == nil {
			patience = s.srv.cfg.OpTimeout
		}
		next, err := s.srv.moves.Await(s.srv.ctx, patience)
		switch {
		case err == nil:
			t = next
		case t == nil:
			t = &moving.Term{} // the masters say what is wrong, and nothing else is answered
		default:
			p.mixed = err.Error()
			return
		}
	}
	if p.term = t; s.inTransaction(args) {
		p.queued = t
	}
	switch {
	case t.Place() == membership.OnMasters:
	case strings.EqualFold(string(args[0]), "redlock"):
		p.mixed = errElsewhere
	case t.Place() == membership.OnData:
		p.side = data.Data
	default:
		p.onWay = true
	}
}

// inTransaction reports whether a command is part of a transaction, or begins to watch.
func (s *session) inTransaction(args [][]byte) bool {
	return s.tx.open || s.passage.tx.busy() || strings.EqualFold(string(args[0]), "watch")
}

// findLock serves a command where its locks were left behind. If there are none it finds out
// where the command belongs.
func (s *session) findLock(slot *pipeline.Slot, cmd redcon.Command) (served bool) {
	p := &s.passage
	home, old := data.Locks, data.Data
	if p.term.Place() == membership.ToData {
		home, old = old, home
	}
	locks := s.srv.data.LocksOf(cmd.Args)
	if len(locks) == 0 || commands.Blocks(cmd.Args[0]) { // who waits for an element takes no lock
		return s.goHome(slot, cmd, home)
	}
	defer time.AfterFunc(moving.Patience, func() { // nobody looks meanwhile whether the client has left
		if conn := p.aside[data.Data-data.Locks].Load(); conn != nil {
			conn.Close()
		}
	}).Stop()
	for range 10 {
		there, err := s.findLeft(locks, home, old)
		switch {
		case err != nil:
			p.mixed = err.Error()
			return false
		case there == data.Own:
			return s.goHome(slot, cmd, home)
		case s.inTransaction(cmd.Args):
			p.mixed = errMovingTransaction
			return false
		case there == data.Data && s.forbiddenThere(slot, s.Account.Rights(), cmd.Args), s.runThere(slot, cmd, there):
			return true
		}
		time.Sleep(10 * time.Millisecond) // what has ended on the masters is there for some moments
	}
	p.mixed = errMovingChanges
	return false
}

// goHome serves a command only if its user may not run it where locks are taken now.
func (s *session) goHome(slot *pipeline.Slot, cmd redcon.Command, home data.Side) (served bool) {
	s.passage.side = home
	return home == data.Data && s.forbiddenThere(slot, s.Account.Rights(), cmd.Args)
}

// findLeft finds out where locks are if some are still on the old side, and watches them there.
// Else it returns data.Own.
func (s *session) findLeft(locks []string, home, old data.Side) (there data.Side, err error) {
	left, err := s.count(old, locks)
	if left == 0 || err != nil {
		return data.Own, err
	}
	here, err := s.count(home, locks)
	if err != nil {
		return data.Own, err
	}
	onMasters, onData := left, here
	if home == data.Locks {
		onMasters, onData = here, left
	}
	switch {
	case onMasters == len(locks):
		// Where a lock is on both sides, nobody was told of one, as it was taken too late. If
		// it is this one the masters undo that, and the next look finds the other.
		return data.Locks, nil
	case onMasters == 0 && onData == len(locks):
		return data.Data, nil
	}
	return data.Own, errors.New(errMovingApart)
}

// count is how many of some locks are on a side, where they are watched from now on.
func (s *session) count(side data.Side, locks []string) (int, error) {
	conn, err := s.asideConn(side)
	if err != nil {
		return 0, err
	}
	replies, err := conn.Ask([]string{"UNWATCH"}, append([]string{"WATCH"}, locks...), append([]string{"EXISTS"}, locks...))
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(strings.Trim(replies[2], ":\r\n"))
}

// runThere runs a command on a side, unless what is watched there has changed.
func (s *session) runThere(slot *pipeline.Slot, cmd redcon.Command, side data.Side) (ran bool) {
	slot.Access(s.MayCache())
	conn := s.passage.aside[side-data.Locks].Load()
	replies, _ := conn.Ask([]string{"MULTI"}, words(cmd.Args), []string{"EXEC"})
	reply, ran := strings.CutPrefix(replies[2], "*1\r\n")
	switch {
	case conn.Lost(): // nobody knows what became of it
		s.pipeline.Kill()
		return true
	case !ran && replies[1][0] == '-':
		reply, ran = replies[1], true
	case !ran && reply[0] == '-':
		ran = true
	}
	if ran {
		slot.Answer(append(slot.Reply, reply...))
	}
	return ran
}

func words(args [][]byte) (words []string) {
	for _, arg := range args {
		words = append(words, string(arg))
	}
	return words
}

// asideConn is a connection to a side that the client's own transactions do not use.
func (s *session) asideConn(side data.Side) (*data.Conn, error) {
	return s.connAt(&s.passage.aside[side-data.Locks], func() (*data.Conn, error) {
		if side == data.Data {
			return s.srv.data.Connect(s.srv.ctx, s.DB, s.Proto)
		}
		return data.Over(s.srv.ctx, s.inner(), s.DB, s.Proto)
	})
}

// forgetAside is for who goes on as another user: one of these connections is of the same.
func (s *session) forgetAside() {
	for i := range s.passage.aside {
		if conn := s.passage.aside[i].Swap(nil); conn != nil {
			conn.Close()
		}
	}
}

// inner is a connection to this proxy as the same user, for locks on the masters only.
func (s *session) inner() net.Conn {
	here, there := net.Pipe()
	in := newSession(s.srv, resp.NewGuard(there, s.srv.cfg.Limits))
	in.LogInAs(&s.Client)
	in.tellGuard()
	in.isInner = true
	if !s.srv.enter(in) {
		there.Close()
		return here
	}
	s.srv.inner.Add(1)
	go in.run(nil)
	return here
}
