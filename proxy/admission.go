package proxy

import "redlock-proxy/internal/descriptor"

// admit holds a routed command back during a burst, if it needs the masters. A transaction waits
// at EXEC, and a blocking pop on its own goroutine. following is how many more commands have been
// read. admit reports whether the connection is usable.
func (s *session) admit(d *descriptor.Descriptor, args [][]byte, following int) bool {
	if !s.Authed || s.srv.isSentinel() {
		return true
	}
	if s.forwards() && !s.data.Local() {
		return true
	}
	if d.Route == descriptor.Keys {
		return s.tx.Local() || s.locks.Admit(following, args)
	}
	switch {
	case s.tx.Local():
		return d.Name != "exec" || s.locks.Admit(following, s.tx.Queue()...)
	case d.Name == "publish", d.Name == "spublish":
		return s.locks.AdmitPublish(following)
	case d.HasKeys() && d.Route != descriptor.Blocking:
		return s.locks.Admit(following, args)
	}
	return true
}
