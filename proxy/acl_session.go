package proxy

import (
	"slices"
	"strings"

	"redlock-proxy/internal/catalog"
	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/acl"
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/proxy/internal/status"
	"redlock-proxy/redlock/pubsub"
)

// forbidden answers a command that the user may not run, or not on these keys or
// channels. It reports false for all others, and for what is wrong in itself:
// that comes first.
func (s *session) forbidden(slot *pipeline.Slot, args [][]byte) bool {
	r := s.Account.Rights()
	s.env = r.Env
	switch {
	case !r.On(): // the user is gone
		s.reset()
		s.LogOut()
		s.tellGuard()
		return false
	case !s.isInner && !r.MayRunIn(s.DB, args[0]):
		s.deny(slot, acl.DeniedCommand, shortName(args[0]), args)
		return true
	case s.data.ToData() && !strings.EqualFold(string(args[0]), "publish"):
		return s.deniedOnData(slot, args)
	case r.All(), s.isInner: // whose commands were looked at
		return false
	}
	name, known := s.srv.admin.FullName(args)
	if !known || catalog.ArityError(args) != "" {
		return false
	}
	d := r.Denies(name, args)
	if d == acl.Allowed {
		return false
	}
	s.deny(slot, d, name, args)
	return true
}

// deny answers a command that the user may not run.
func (s *session) deny(slot *pipeline.Slot, d acl.Denial, name string, args [][]byte) {
	s.srv.journal.Denied(s, s.Account.Name, d, name, args, s.IsProbe(args))
	slot.Listed = true
	s.rejectCommand(slot, name, fault.Invalid(d.Text(name)))
}

// rejectCommand replies with an error and fails any open transaction.
func (s *session) rejectCommand(slot *pipeline.Slot, name string, err *fault.Error) {
	if s.tx.Fail(err.Cause); name == "exec" {
		s.data.Discard()
		s.resetTransaction()
		err = fault.Aborted(err)
	}
	slot.Reject(err)
}

// deniedOnData is forbidden for a command that is for the data Redis, which knows all of
// us as one user. What it does not know only those may send who may do everything.
func (s *session) deniedOnData(slot *pipeline.Slot, args [][]byte) bool {
	r := s.Account.Rights()
	if r.Unlimited() {
		return false
	}
	if err := s.srv.data.AwaitCommands(); err != nil {
		s.rejectCommand(slot, shortName(args[0]), fault.New(fault.Backend, err.Error()))
		return true
	}
	d, name := s.denialOnData(r, args)
	if d != acl.Allowed {
		s.deny(slot, d, name, args)
	}
	return d != acl.Allowed
}

// shortName is a client's command name, fit for an error message.
func shortName(command []byte) string {
	return strings.ToLower(string(command[:min(len(command), 32)]))
}

// queuedFault is why the transaction may not be run: the user's rights have
// changed since.
func (s *session) queuedFault(queue [][][]byte) *fault.Error {
	return s.revoked(queue, func(r *acl.Rights, args [][]byte) (acl.Denial, string) {
		name, _ := s.srv.admin.FullName(args)
		return r.Denies(name, args), name
	})
}

// revoked returns the reply to EXEC if check denies a queued command.
func (s *session) revoked(queue [][][]byte, check func(*acl.Rights, [][]byte) (acl.Denial, string)) *fault.Error {
	r := s.Account.Rights()
	for _, args := range queue {
		d, name := check(r, args)
		if !r.MayRunIn(s.DB, args[0]) {
			d = acl.DeniedCommand
		}
		if d != acl.Allowed {
			s.srv.journal.Denied(s, s.Account.Name, d, name, args, false)
			return fault.Aborted(fault.Invalid(d.Text(name) + "; the permission was revoked after the command was queued"))
		}
	}
	return nil
}

// silence makes connections hear nothing more in channels that they may not
// listen to any more, and returns them.
func (h *hub) silence() (ended []*session) {
	return h.sessionsOf(func(l *listener) bool {
		denied := !l.s.mayStillListen(l.topic.Topic)
		if denied {
			l.silence()
		}
		return denied
	})
}

func (s *session) mayStillListen(topic pubsub.Topic) bool {
	a, _ := s.Login()
	r := a.Rights()
	return r.On() && r.MayListen(topic)
}

const userChanged = "disconnected a client whose user was removed or lost a permission"

// heedChange ends the connection if the user's rights were taken away while it
// subscribed.
func (s *session) heedChange(listeners []*listener) {
	if slices.ContainsFunc(listeners, func(l *listener) bool { return !s.mayStillListen(l.topic.Topic) }) {
		for _, l := range listeners {
			l.silence()
		}
		s.cutOff(status.CutUser, userChanged)
	}
}

// String is what is read again.
func (s *Server) String() string { return "users" }

// Changed is false: users are read again when somebody says so.
func (s *Server) Changed() bool { return false }

// Reload reads the file of users again, if there is one. Connections of users
// who are gone, or were switched off, and those that hear channels or see commands that
// they may not any more, end when what they have begun is answered.
func (s *Server) Reload() error {
	if !s.admin.Users.HaveFile() {
		return nil
	}
	if err := s.admin.Users.Load(); err != nil {
		return err
	}
	for _, sess := range append(s.hub.silence(), s.monitors.silence()...) {
		sess.cutOff(status.CutUser, userChanged)
	}
	for _, sess := range s.list() {
		if a, authed := sess.Login(); authed && !a.Rights().On() {
			sess.cutOff(status.CutUser, userChanged)
		}
	}
	return nil
}
