package proxy

import (
	"redlock-proxy/internal/catalog"
	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/acl"
)

// denialOnData checks a command for the data backend, and returns its name.
func (s *session) denialOnData(r *acl.Rights, args [][]byte) (acl.Denial, string) {
	name := shortName(args[0])
	if name == "publish" || name == "spublish" || descriptor.RouteOf(args[0]) == descriptor.Proxy { // such as SELECT in a transaction
		if catalog.ArityError(args) != "" {
			return acl.Allowed, name
		}
		return r.Denies(name, args), name
	}
	c, known := s.srv.data.Describe(args)
	if !known {
		return acl.DeniedCommand, name
	}
	return r.DeniesForeign(&c), c.Name
}

// RevokedOnData implements [forward.Owner].
func (s *session) RevokedOnData(queue [][][]byte) *fault.Error {
	return s.revoked(queue, s.denialOnData)
}
