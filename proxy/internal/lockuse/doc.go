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
//     A family that is only acquired, or is also read like a cache entry, is a possible lock.
//     One that is only named so is unverified. A renewed family is a lock if it is named like a lock or
//     a leader's key, and otherwise possible unless it has an ID. One that is claimed and then overwritten
//     is possible. A family that only a lock's scripts write is private, and has that lock's rank.
//  4. A family's pattern is its shape, or else the shape of its hash tag. Lock names that differ in
//     one segment share a pattern.
//  5. A pattern is rejected if the advised patterns would split a unit, or if it matches data or a key
//     that the masters cannot serve.
//  6. A lock's pattern is widened to its shortest prefix that is named like a lock, holds nothing
//     else, and shares no unit with a key outside it.
//
// Key and field names stay in memory and only key shapes are returned. Of a value, only a checksum is kept.
// No window proves that a command never occurs; --try-lock-keys covers the rare ones.
package lockuse
