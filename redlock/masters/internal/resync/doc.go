// Package resync makes a master that may have lost locks, the target, hold what the voting
// masters hold. The caller waits for old rounds, chooses the sources, holds the lease, and admits
// the target afterwards. [Salvage] copies what survives when there are too few sources.
//
// [Run] sweeps the target's keys (sweep.go), copies those of the sources (resync.go), and checks
// the locks of both steps against the sources a little later (check.go). A leftover must not
// stay, because the next resync would copy it to a majority.
//
// These rules prevent a second holder. redlock/model/resync.pml checks them:
//
//  1. Rounds that may have counted the target's old vote have ended: the largest op timeout in
//     the records, plus drift.
//  2. Keys are read from at least N−q+1 other masters, each over one connection. They vote before
//     and after the read, so they show every lock that a majority held.
//  3. A key is copied only after it was read from all sources, with the largest remaining TTL.
//     If they hold different grants, it is unresolved (dispute.go).
//  4. A copy leaves the target's lock at least that TTL. Another grant there leaves the key
//     unresolved. The target does not vote until each such key is resolved or has a placeholder.
//  5. All of it happens in one generation of the target's connection.
//  6. A lock is removed only if no source holds it or a placeholder. The target's placeholder is
//     removed only if no source holds any lock at its key.
//  7. Every write checks a [replica.Guard]: the target's membership record is unchanged, and the
//     attempt's marker exists.
//  8. While an Accept may outlast rule 1, a record with an unused promise is unresolved unless all
//     sources show the same ballots. A lower ballot could otherwise look chosen (outcome.pml).
//
// No removal touches a held lock, so the target may be admitted in another way after any step.
// A target that could be admitted from its disk needs no copy, and gets no doubtful one (doubt.go).
//
// No rule relates two keys, so keys are streamed. All sources are scanned at once, and
// the worker that finds a name first copies that key. Copying a key twice is harmless.
// frozen.go and placeholder.go add the rules of record format 4.
package resync
