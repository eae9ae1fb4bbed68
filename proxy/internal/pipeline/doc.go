// Package pipeline orders the commands of one connection and delivers their replies.
//
// Each command has a [Slot] from the time it is read until its reply is in the socket. A
// command that runs on the masters also has a [Job]. The pipeline guarantees:
//
//   - Reply order. Replies are written in command order, however the jobs finish.
//   - Key order. Jobs that share a key take effect in command order, also if they share a
//     round (chain.go) or one is repeated (repeat.go). A write waits until the reads and
//     acquires before it are decided (role.go). Jobs that may not use a key are ordered once
//     they do (tentative.go).
//   - Claim before write. A job is claimed just before its reply is written, and claimed
//     again whenever a full socket has delayed the reply.
//   - Cache order. A client that caches data gets the invalidations of all earlier writes before
//     a reply or message that can reveal another client's progress (feed.go).
//   - Completion. Jobs finish even if the client closes or resets the connection. If the proxy
//     kills it, every started job with an undelivered reply is abandoned, exactly once. Those
//     that may have had an effect still get a reply or an error, unless the socket is full (final.go).
//   - Backpressure. The reader waits while too many commands or bytes are in flight.
//     Finished replies that wait in memory for a full socket are not in flight (backlog.go).
//
// # Goroutines
//
// One goroutine, the reader, appends slots and commits them in batches. Methods marked
// "reader only" belong to it. There is no writer goroutine: whoever completes the oldest
// slot takes the write lock and writes all ready replies without blocking. A goroutine is
// started only to batch writes, to wait for a full socket or for invalidations, or to pace the
// fetches of large values (fetch.go).
//
// The write lock is a flag under the pipeline's mutex. The mutex itself is never held
// while a job is started, claimed or abandoned, or while the socket is written.
package pipeline
