// Package keystore runs commands atomically on any keys, by way of the register.
//
//	s := keystore.New(quorum, register)
//	s.Do(&keystore.Task{Keys: declared, Run: increment, Done: reply})
//
// The rules:
//
//   - A task sees each key's only value. The register freezes the key, and a string lock
//     found there is adopted before the task runs (adopt.go). A late grant is then only extended (late_grant.go).
//   - Only the keys that a task uses count. If it uses one that was not loaded, its result is
//     discarded and it runs again (run.go).
//   - A task that panics fails alone, and writes nothing (run.go).
//   - A key is absent once its TTL ends. A task that writes after finding that waits for the
//     end of its grace (expiry.go). One that only reads stores the expiry, so that the key
//     stays expired (expired.go).
//   - Tasks on one group share the register's rounds (group.go). Tasks that must keep their
//     order share one operation (chain.go).
//   - A task on several groups first runs on a read of each (spread.go). If it writes more
//     than TTLs, it becomes a transaction (transaction.go).
//   - A task that meets a transaction waits, and completes or aborts one that takes too long (wait.go).
//   - A write removes the mark that WATCH has left on its key (mark.go).
//   - A release that its client has given up does not end that client's next lock, and such an acquire
//     is not repeated (abandoned.go).
//   - Leftover copies and freezes are removed in the background (tidy.go). The note of an
//     adoption stays until no master has a copy (census.go).
//
// Under record format 3 nothing is frozen or adopted, and there are no transactions (format3.go).
// The package does no I/O and uses only the quorum's clock, so it runs in the simulation.
package keystore
