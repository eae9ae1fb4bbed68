package proxy

import (
	"redlock-proxy/internal/descriptor"
	"redlock-proxy/resp"
)

// admit holds a routed command back during a burst, if it needs the masters. A transaction waits
// at EXEC, and a blocking pop on its own goroutine. following is how many more commands have been
// read. admit reports whether the connection is usable.
func (s *session) admit(route descriptor.Route, args [][]byte, following int) bool {
	if !s.Authed || s.srv.isSentinel() || s.forwards() && !s.data.Local() {
		return true
	}
	if route == descriptor.Keys {
		return s.tx.Local() || s.locks.Admit(following, args)
	}
	var buf [descriptor.MaxName]byte
	name := resp.Fold(buf[:], args[0])
	if s.tx.Local() {
		return string(name) != "exec" || s.locks.Admit(following, s.tx.Queue()...)
	}
	switch string(name) {
	case "publish":
		return s.locks.AdmitPublish(following)
	case "watch":
		return s.locks.Admit(following, args)
	case "redlock", "memory", "object":
		return len(args) < 3 || !namesKey(args[1]) || s.locks.Admit(following, args)
	}
	return true
}

// namesKey reports whether a subcommand of REDLOCK, MEMORY or OBJECT runs on a key.
func namesKey(subcommand []byte) bool {
	var buf [descriptor.MaxName]byte
	switch string(resp.Fold(buf[:], subcommand)) {
	case "lock", "fence", "keep", "usage", "encoding", "refcount":
		return true
	}
	return false
}
