// Package resync copies the keys of voting masters to a master that may have lost locks. The
// caller waits for old rounds, chooses the sources, and admits the master afterwards.
// [Salvage] copies what survives when there are too few sources.
//
// A master that lost its locks gets them back from its peers. Each rule below
// was found necessary by a model checker; without it a second holder appears
// (docs/architecture.md#membership-and-resync):
//
//  1. First rounds that may have counted the master's old votes must have
//     ended: the largest op timeout in the records, plus drift.
//  2. All keys are read from at least N−q+1 other masters that vote here, each
//     over one connection, and still do when they were read: they see every
//     lock that a majority held.
//  3. A key is copied only after it was read from all of them. The same value
//     everywhere it exists counts, with the largest remaining TTL; otherwise the
//     key is unresolved.
//  4. What the master has is never shortened; another value on it leaves the key
//     unresolved. Unresolved keys are read again: leftovers of failed attempts go
//     away. Until none is left it does not vote.
//  5. All of it happens in one generation of the master's connection.
//  6. Nothing is overwritten or removed on a master that has a record, so that
//     somebody may have counted it: what is superfluous there dies by its TTL. But
//     values of a register go that none of the peers has. They may be from an old
//     snapshot, and have been deleted since: the others forget that after a while,
//     and the one value would count.
//
// A master that came back empty has no record until it is admitted, and what it
// holds is in nobody's count. There a lock that was released, or taken by
// somebody else, while it was copied is put right: else the next master to
// restart would get the copy, too, and a majority hold a lock that nobody has.
//
// No rule relates two keys, so keys are streamed. All sources are scanned at once, and
// the worker that finds a name first copies that key. Copying a key twice is harmless.
// frozen.go adds the rules of record format 4.
package resync
