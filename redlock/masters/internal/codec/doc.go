// Package codec names the proxy's keys on a master, encodes calls as commands, and decodes the
// replies. It does no I/O, and does not decide whether a reply is a vote.
//
//   - The key names and the Lua scripts define the stored formats, which every later release
//     must read.
//   - The embedded store of package masters is the Go twin of the scripts. Tests there compare
//     the two, so change both together.
//   - An [Encoder] belongs to one worker and reuses its buffers. It is on the hot path: add no
//     allocation or interface call.
package codec
