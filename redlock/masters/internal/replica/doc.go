// Package replica reads, merges and writes the keys of one master outside the batch path.
//
//   - Reading must not delay locks. A [Scanner] has a connection of its own, occupies the
//     master for a fraction of a millisecond per request, and keeps one reply in memory.
//   - What was read counts only after [IO.Vouch]. Package masters decides that.
//   - A write that copies or removes a lock checks a [Guard] in the same script.
//   - TTLs are in milliseconds, and a copy never expires before its source.
package replica
