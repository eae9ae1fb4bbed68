// Package masters keeps the masters of a quorum: Redis servers, or some in memory.
//
//	c, err := masters.Open(masters.Config{Masters: addrs})
//	q, err := c.DB(0) // decides about locks in database 0
//	c.Findings()      // reports their health
//
// The rules a reader needs:
//
//   - One connection leads to each master, and what is sent over it about a key keeps
//     its order (worker.go, conn.go).
//   - Every batch ends with the master's time and its record of the quorum. Its answers
//     are votes only if both are as expected (vote_check.go, clocks.go).
//   - Whenever something changes about a master, package membership decides anew who
//     may vote, and the records that follow are written (reconciler.go).
//   - A string that no proxy wrote is no orphan (foreign.go).
//   - A master may be stopped only after all have been compared (stop.go).
//   - A master that may have lost locks gets those of the others first (restore.go,
//     package resync), or waits until none of them can be alive (horizon.go).
//
// This package decides who votes. The packages under internal/ handle keys, and never import
// it: codec encodes calls, replica reads and writes one master, resync fills a master,
// converge compares the masters, and keyscan lists keys.
//
// # Goroutines
//
// For each master in each database:
//
//	upstream.supervise   dials, and watches the connection; starts upstream.inspect every second
//	worker.run           encodes and sends batches, unless a lone caller sends its own
//	the reader           of the connection: judges replies, and delivers answers
//
// For each database, and one goroutine per embedded master:
//
//	reconciler.run       decides who votes, and writes the membership records
//	reconciler.restore   one task per master that may have lost locks, with the resync's workers
//	                     and the renewal of its lease
//	reconciler.measure   lowers the max-expiry watermark to the last lock
//	upgrader.follow      drives the upgrade to record format 4
//	database.scrub       compares the masters, if this proxy holds the lease
//	watchForeign         reads the scrub's count of foreign keys
//	verifier.run         reports missing members; starts verifier.compare if no other proxy has
//
// For each cluster, health.LogVerdict reports changes of health, and signal.markReadiness marks the
// masters for their readiness probes. Background work waits only in a
// task.Scheduler and reaches masters only through replica.IO, so the simulation runs it unchanged.
//
// # Lock order
//
//  1. reconciler.mu of a database other than 0
//  2. reconciler.mu of database 0
//  3. stageCache.mu; worker.sending
//  4. upstream.mu, which only the methods of upstream take. The exception is
//     reconciler.compareClocks, which holds those of all masters, in their order.
//
// Cluster.mu and the mutexes of meter, stallWatch, the worker's queue and a connection's
// pipeline guard only their own fields. Records are written under reconciler.mu; no I/O happens
// under upstream.mu.
//
// How votes are counted is package redlock's business. The simulation of all of it,
// with masters and proxies that fail, is in simulation_test.go.
package masters
