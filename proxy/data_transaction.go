package proxy

import (
	"strings"

	"github.com/tidwall/redcon"

	"redlock-proxy/proxy/admin"
	"redlock-proxy/proxy/data"
	"redlock-proxy/proxy/internal/pipeline"
)

// A transaction is held here until its first command with keys, or a WATCH before it, shows
// where it belongs. If that is the data Redis it gets what was held, and everything up to
// EXEC as it comes.

// transactionAside is the transaction of a connection on the data Redis.
type transactionAside struct {
	key     []byte // by which it is known to belong there; nil as long as there is none
	refused bool   // a command was not passed on, so EXEC is not either
	watched []byte // a key that is watched there; nil if none is
}

func (t *transactionAside) busy() bool { return t.key != nil || t.watched != nil }

// transactAside serves what is about transactions, or part of one. handled is false if
// there is none; passes says what [session.passes] has to return.
func (s *session) transactAside(slot *pipeline.Slot, cmd redcon.Command) (passes, handled bool) {
	switch t := &s.passage.tx; {
	case t.key != nil:
		return s.queueAside(slot, cmd), true
	case s.tx.open:
		return s.queueSomewhere(slot, cmd), true
	case strings.EqualFold(string(cmd.Args[0]), "watch"):
		return s.watchAside(slot, cmd), true
	case strings.EqualFold(string(cmd.Args[0]), "unwatch"):
		s.unwatchAside()
		return false, true
	}
	return false, false
}

// watchAside watches keys that are no locks.
func (s *session) watchAside(slot *pipeline.Slot, cmd redcon.Command) bool {
	p := &s.passage
	switch key := s.srv.data.KeyOf(cmd.Args); {
	case p.mixed != "":
		slot.Reject(p.mixed)
	case p.side == data.Locks && p.tx.watched != nil:
		slot.Reject(data.Mixed(key, p.tx.watched))
	case p.side == data.Locks:
		return false
	case s.locks.Watching():
		slot.Reject(data.Mixed(s.locks.WatchedKey(), key))
	case s.pass(slot, cmd.Raw, slot):
		p.tx.watched = key
	}
	return true
}

func (s *session) unwatchAside() {
	if s.passage.tx.watched != nil {
		s.passage.conn.Load().Tell([]byte("UNWATCH"))
	}
	s.passage.tx.watched = nil
}

// discardAside ends a transaction that is not run.
func (s *session) discardAside() {
	if s.passage.tx.key != nil {
		s.passage.conn.Load().Tell([]byte("DISCARD"))
		s.passage.tx = transactionAside{}
	}
	s.unwatchAside()
}

// queueAside passes on what belongs to a transaction of the data Redis.
func (s *session) queueAside(slot *pipeline.Slot, cmd redcon.Command) bool {
	p := &s.passage
	t, fault := &p.tx, p.mixed
	name := strings.ToLower(string(cmd.Args[0]))
	switch {
	case name == "quit", name == "reset":
		return false
	case name == "exec" && t.refused:
		s.discardAside()
		slot.Reject(errExecAborted)
		return true
	case name == "exec", name == "discard" && len(cmd.Args) == 1:
		s.pass(slot, cmd.Raw, slot)
		*t = transactionAside{}
		return true
	case fault != "":
	case p.side == data.Locks:
		fault = data.Mixed(s.srv.data.KeyOf(cmd.Args), t.key)
	case p.side == data.Own && !isNeutral(name) && name != "multi" && name != "discard" && name != "watch" && name != "unwatch":
		fault = admin.Refusal(strings.ToUpper(name)+" inside MULTI", "send connection commands before MULTI")
	}
	if fault != "" {
		t.refused = true
		slot.Reject(fault)
		return true
	}
	s.pass(slot, cmd.Raw, slot)
	return true
}

// queueSomewhere takes a command of a transaction that may still be for either side. It
// reports false if it is to be queued here.
func (s *session) queueSomewhere(slot *pipeline.Slot, cmd redcon.Command) bool {
	p, tx := &s.passage, &s.tx
	name, fault := strings.ToLower(string(cmd.Args[0])), p.mixed
	key := s.srv.data.KeyOf(cmd.Args)
	switch {
	case name == "discard" || name == "reset":
		s.unwatchAside()
		return false
	case name == "exec":
		if tx.failed || tx.lock != nil || p.tx.watched == nil && !s.isAboutData(tx.queue) {
			s.unwatchAside()
			return false
		}
	case fault != "":
	case isNeutral(name) || p.side == data.Own || p.side == data.Both:
		return false
	case p.side == data.Locks && p.tx.watched != nil:
		fault = data.Mixed(key, p.tx.watched)
	case p.side == data.Locks:
		tx.lock = key
		return false
	case tx.lock != nil:
		fault = data.Mixed(tx.lock, key)
	case s.locks.Watching():
		fault = data.Mixed(s.locks.WatchedKey(), key)
	case tx.failed:
		return false
	}
	if fault != "" {
		tx.failed, tx.queue = true, nil
		slot.Reject(fault)
		return true
	}
	if err := s.moveTransaction(key); err != nil {
		tx.failed, tx.queue = true, nil
		slot.Reject(err.Error())
		return true
	}
	return s.queueAside(slot, cmd)
}

// isAboutData reports whether some of what is held, which has no keys, is for the data Redis.
func (s *session) isAboutData(queue [][][]byte) bool {
	for _, args := range queue {
		if side, _ := s.srv.data.SideOf(args); side == data.Data {
			return true
		}
	}
	return false
}

// isNeutral reports whether a command may be part of any transaction. A message goes out
// on the side of the keys.
func isNeutral(name string) bool {
	return name == "ping" || name == "echo" || name == "time" || name == "publish"
}

// moveTransaction hands what was held so far to the data Redis.
func (s *session) moveTransaction(key []byte) error {
	conn, err := s.dataConn()
	if err != nil {
		return err
	}
	conn.Tell([]byte("MULTI"))
	for _, args := range s.tx.queue {
		conn.Tell(args...)
	}
	s.resetTransaction()
	s.passage.tx.key = key
	return nil
}
