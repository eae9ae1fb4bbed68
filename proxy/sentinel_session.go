package proxy

import (
	"bytes"

	"redlock-proxy/internal/catalog"
	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/admin"
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/resp"
)

// serveSentinel answers a command on the Sentinel port. It reports whether to read on.
func (s *session) serveSentinel(slot *pipeline.Slot, args [][]byte) bool {
	if s.whileListening(slot, args) {
		return true
	}
	name := shortName(args[0])
	if descriptor.For(args).Name == "client|kill" { // this port may be open, and its clients include the other proxies
		name = "client kill"
	}
	switch name {
	case "auth", "hello", "quit", "reset", "ping", "info", "client", "subscribe", "unsubscribe", "psubscribe", "punsubscribe":
		return s.serveUtility(slot, args)
	}
	switch port := s.srv.sentinel; {
	case s.srv.discovery.IsProbe(args):
		s.conn.Authenticated() // a peer's link outlasts the time allowed for a login
		slot.Answer(resp.AppendBulkString(slot.Reply, s.srv.discovery.ProbeReply()))
	case !s.Authed:
		slot.Reject(fault.Invalid(admin.ErrNoAuth))
	case len(s.listening) > 0 && s.Proto == 2:
		slot.Reject(fault.Invalid("ERR " + notWhileListening(name)))
	case name == "sentinel":
		slot.Answer(port.AppendSentinel(slot.Reply, s.Proto, args))
	case name != "role":
		slot.Reject(fault.Invalid("ERR unknown command '" + name + "' on the Sentinel port; SENTINEL MASTERS shows the address for other commands"))
	case len(args) > 1:
		slot.Reject(fault.Invalid(catalog.WrongArity(name)))
	default:
		slot.Answer(port.AppendRole(slot.Reply))
	}
	return true
}

// hintClientMode records a Sentinel or Cluster client on the client port. The reply
// cannot include the hint: clients detect a standalone server by its exact text.
func (s *session) hintClientMode(command []byte) {
	const harmless = " (harmless if the client only probes for the server's mode)"
	is := func(name string) bool { return len(command) == len(name) && bytes.EqualFold(command, []byte(name)) }
	switch {
	case is("sentinel"):
		s.srv.journal.Hint(s, "sentinel", "this is not a Sentinel port; point Sentinel clients at --sentinel-listen"+harmless)
	case is("cluster") && s.Cluster == nil:
		s.srv.journal.Hint(s, "cluster", "this is not a Cluster port; point Cluster clients at --cluster-listen"+harmless)
	}
}
