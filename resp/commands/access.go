package commands

import (
	"redlock-proxy/internal/descriptor"
	"redlock-proxy/resp/keyspace"
)

// AccessOf is [keyspace.AccessOf] for all that clients or scripts may send. A command
// whose keys cannot be told, for it is wrong, has none.
func AccessOf(args [][]byte) keyspace.Access {
	d, a := descriptor.For(args), keyspace.AccessOf(args)
	switch counted := len(d.Keys.CountedIn(args)); {
	case a.First > 0:
	case counted > 0:
		a.First, a.Last, a.Step = descriptor.FirstCounted, descriptor.FirstCounted+counted-1, 1
	case 0 < d.Keys.First && d.Keys.First < len(args):
		a.First, a.Last, a.Step = d.Keys.First, d.Keys.LastIn(args), d.Keys.Step
	default:
		return a
	}
	access := d.AccessIn(args)
	a.Read, a.Write = access.Any(descriptor.Reads), access.Any(descriptor.Writes)
	return a
}
