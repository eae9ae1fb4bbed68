// Package status is what people and their tools see of a proxy: metrics, the status
// page, health, and what went wrong lately.
//
//	journal := status.New(status.Config{Locks: cluster, Clients: clients, …})
//	journal.Replied(&command, now) // and its other verbs, as things happen
//	server := status.NewServer(journal, status.Options{Page: true})
//	err := server.Serve(ln) // /, /metrics, /healthz, /readyz
//
// The rules a reader needs:
//
//   - The [Journal] is told what happens. It is bounded, and an operation that
//     succeeds costs it no memory and no message. The state of the masters, and the
//     lists of the other proxies, are read when somebody looks.
//   - What is shown is made here, in words: lines for REDLOCK and fields for INFO,
//     which package proxy only puts into replies.
//   - No token or value is in it. A token is known by a mark, and shown as a mask.
//   - The masters do not store a lock's holder or age. Each proxy remembers the acquires and
//     extensions that it has run, and the others ask it when they list locks.
package status
