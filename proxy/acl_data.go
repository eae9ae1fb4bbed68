package proxy

import (
	"slices"

	"redlock-proxy/internal/catalog"
	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/acl"
)

// denialOnData checks a command for the data backend, and returns its name.
func (s *session) denialOnData(r *acl.Rights, args [][]byte) (acl.Denial, string) {
	name := shortName(args[0])
	if name == "publish" || descriptor.RouteOf(args[0]) == descriptor.Proxy { // such as SELECT in a transaction
		if catalog.ArityError(args) != "" {
			return acl.Allowed, name
		}
		return r.Denies(name, args), name
	}
	c, known := s.srv.data.Describe(args)
	if !known {
		return acl.DeniedCommand, name
	}
	d := r.DeniesForeign(&c)
	if d == acl.Allowed && slices.ContainsFunc(shardChannelsOf(name, args), func(channel []byte) bool { return !r.MayUse(string(channel)) }) {
		d = acl.DeniedChannel
	}
	return d, c.Name
}

func shardChannelsOf(name string, args [][]byte) [][]byte {
	switch name {
	case "spublish":
		return args[1:min(2, len(args))]
	case "ssubscribe":
		return args[1:]
	}
	return nil
}

// RevokedOnData implements [forward.Owner].
func (s *session) RevokedOnData(queue [][][]byte) *fault.Error {
	return s.revoked(queue, s.denialOnData)
}
