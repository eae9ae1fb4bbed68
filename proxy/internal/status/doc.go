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
//   - When a lock was taken, and by whom, is known to the proxy that it was taken
//     through: masters do not keep it. The others ask that proxy when somebody looks.
package status
