// Package proxy is the server that lock clients connect to. It speaks the Redis protocol and
// runs lock commands on a quorum of masters.
//
// One goroutine per connection reads commands, checks permissions and dispatches them (see
// session.serve). It does not wait for the masters. Other packages do the work:
//
//   - internal/exec runs commands on a [redlock.Quorum] or a [register.Register].
//   - internal/forward passes non-lock commands through to the data backend.
//   - admin answers connection, server and operator commands.
//   - internal/pipeline orders commands and writes their replies.
//
// Only redcon's accept loop and parser are used, both behind the guard of
// package resp; a connection leaves redcon at its first command.
package proxy
