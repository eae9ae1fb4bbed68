package proxy

import (
	"fmt"
	"slices"
	"strings"

	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/admin"
	"redlock-proxy/proxy/internal/commands"
	"redlock-proxy/proxy/internal/forward"
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/resp"
)

// Texts of Redis for transactions, and our own.
const (
	errNestedMulti  = "ERR MULTI calls can not be nested"
	errWatchInMulti = "ERR WATCH inside MULTI is not allowed"
	errExecAlone    = "ERR EXEC without MULTI"
	errDiscardAlone = "ERR DISCARD without MULTI"

	errQueueFull = "ERR redlock-proxy: this transaction exceeds the connection's limit of %d commands (--max-in-flight) or %d bytes (--client-output-buffer-limit); EXEC will not run it"
)

// resetTransaction discards the queued commands and ends all watches.
func (s *session) resetTransaction() {
	s.locks.Unwatch()
	s.tx.Reset()
}

// isTransactional reports whether a command acts on the transaction itself, and
// is not queued.
func isTransactional(cmd *admin.Command) bool {
	return slices.Contains([]string{"multi", "exec", "discard", "watch", "quit", "reset"}, cmd.Name)
}

// transact runs a command about transactions, whose arity was checked.
func (s *session) transact(slot *pipeline.Slot, args [][]byte) {
	tx := &s.tx
	switch name := strings.ToLower(string(args[0])); {
	case name == "watch" && tx.Local():
		slot.Reject(fault.Invalid(errWatchInMulti))
	case name == "watch":
		s.locks.Watch(s.command(slot, args))
	case name == "exec" && !tx.Local():
		slot.Reject(fault.Invalid(errExecAlone))
	case name == "exec" && tx.Failed():
		slot.Reject(tx.Aborted())
		s.resetTransaction()
	case name == "exec":
		s.locks.Exec(s.command(slot, args), tx.Queue(), s.queuedFault)
		s.resetTransaction()
	case name == "multi" && tx.Local():
		slot.Reject(fault.Invalid(errNestedMulti))
	case name == "multi":
		tx.Begin(slot.Seq())
		slot.Answer(resp.AppendStatus(slot.Reply, "OK"))
	case name == "discard" && !tx.Local():
		slot.Reject(fault.Invalid(errDiscardAlone))
	default: // DISCARD and UNWATCH
		s.resetTransaction()
		slot.Answer(resp.AppendStatus(slot.Reply, "OK"))
	}
}

// queue takes a command into the open transaction. It reports false for those
// that act on the transaction: they are not queued.
func (s *session) queue(slot *pipeline.Slot, args [][]byte, size int) bool {
	tx := &s.tx
	cmd := s.srv.admin.Find(args[0])
	if cmd != nil && isTransactional(cmd) {
		switch {
		case cmd.Fits(len(args)):
		case cmd.Name == "exec":
			s.resetTransaction()
		default:
			tx.Fail(fault.Client)
		}
		return false
	}
	err := s.queueFault(cmd, args)
	if err == nil && (len(tx.Queue()) == s.srv.cfg.MaxInFlight || tx.Size()+size > s.srv.cfg.inFlightSize()) {
		err = fault.New(fault.Limit, fmt.Sprintf(errQueueFull, s.srv.cfg.MaxInFlight, s.srv.cfg.inFlightSize()))
	}
	if err != nil {
		tx.Fail(err.Cause)
		if slot.Listed = s.Listed; !slot.Listed && err.Cause == fault.Client {
			s.srv.journal.NotQueued(s, args, err.Text)
			slot.Listed = true
		}
		slot.Reject(err)
		return true
	}
	tx.Add(args, size)
	slot.Answer(resp.AppendStatus(slot.Reply, "QUEUED"))
	return true
}

// queueFault is the error for a command that cannot be queued. cmd is the
// utility command of that name, if there is one.
func (s *session) queueFault(cmd *admin.Command, args [][]byte) *fault.Error {
	errText, known := s.srv.env.QueueFault(args)
	switch {
	case known:
		return fault.Invalid(errText)
	case cmd == nil && !commands.IsLock(args[0]):
		cause := fault.Client
		if _, inRedis := s.srv.admin.FullName(args); inRedis {
			cause = fault.Unsupported
		}
		return fault.New(cause, s.srv.admin.NotServed(&s.Client, args))
	case cmd != nil && !cmd.Fits(len(args)):
		return fault.Invalid(cmd.ArityError())
	}
	return forward.NotInMulti(string(args[0]))
}

// awaitWatched holds EXEC back until the commands before MULTI are answered, because
// what they saw decides whether it runs. A client that waits for these replies pays
// nothing. WATCH waits for the replies on its keys, because the renewal of a late one would
// look like a change. It reports whether the connection is still of use.
func (s *session) awaitWatched(args [][]byte) bool {
	name := args[0]
	if len(name) == len("watch") && strings.EqualFold(string(name), "watch") {
		return s.pipeline.AwaitKeys(s.DB, args[1:])
	}
	if !s.locks.Watching() || !s.tx.Local() || !strings.EqualFold(string(name), "exec") {
		return true
	}
	return s.pipeline.AwaitBefore(s.tx.Seq())
}
