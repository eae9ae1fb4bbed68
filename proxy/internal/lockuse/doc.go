// Package lockuse recognizes locks by how clients use their keys, and derives patterns for
// --lock-keys. It does no I/O.
//
//	r := lockuse.NewRecognizer(keysOf, matcher)
//	r.Line(line) // for each line of MONITOR, which shows the commands inside scripts
//	r.Flush()
//	advice := r.Advice()
//
// The rules:
//
//  1. A unit is a command, a script call, or a transaction with its WATCH. The proxy runs a unit
//     on one side, unless it is a command such as DEL, which it can split.
//  2. A unit acquires a key if it creates it with NX, or reads it and then writes it with an expiry.
//     Only reads in a script, and WATCH, can decide about a write. A GET between WATCH and MULTI
//     checks the owner.
//  3. Keys with the same shape form a family. A family is a lock if it is acquired and also
//     released or named like a lock, or if a unit checks the owner before it releases or extends.
//     So is a counter that is named like a lock and is freed, and a renewed family that is named like
//     a lock or a leader's key. A family that only a lock's scripts write is private, and counts as a lock.
//     One that is only named like a lock is unverified. Any other family through which clients could
//     exclude each other is a possible lock.
//  4. A family's pattern is its shape, or else the shape of its hash tag. Lock names that differ in
//     one segment share a pattern. A part of a name is an ID if it is also an argument of the unit,
//     or the token of its lock.
//  5. A pattern is rejected if the advised patterns would split a unit, or if it matches data or a key
//     that the masters cannot serve. All keys with the hash tag of a lock count as a unit, unless
//     the tag also covers a job queue or more than a few non-lock keys. It is then only a key prefix.
//  6. A lock's pattern is widened to its shortest prefix that is named like a lock, holds nothing
//     else, and shares no unit with a key outside it.
//  7. Possible locks and rejected patterns are offered for the user to decide. Each comes in a set with
//     all families that must move with it. A set is left out only if the masters cannot serve it, if
//     it has no usable patterns, or if it includes a job queue or an unsupported library.
//  8. A list or a sorted set is a job queue if it gets messages or their names and is polled, or if its
//     elements move to a second list and never return. The keys of common libraries are known by name.
//
// Key and field names stay in memory and only key shapes are returned. Of a value, only a checksum is kept.
// No window proves that a command never occurs; --try-lock-keys covers the rare ones.
package lockuse
