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
// # The life of a slot
//
// A slot's state follows from its flags:
//
//	state      flags                 meaning
//	open       none                  the reader is filling it in
//	waiting    blockers > 0          its job waits for earlier jobs on its keys
//	starting   starting              its job is being started or restarted, and must not advance yet
//	running    launched              its job has operations in flight, or waits for a timer or a queue
//	ready      ready                 it has a reply, which waits for the earlier replies
//	taken      taken, but not ready  the writer is claiming or writing its reply
//
// Waiting, starting and ready exclude each other, and take precedence over the other states. launched
// stays set until the job waits again. taken stays set after a failed claim, until a repetition discards
// the outcome. These are the transitions:
//
//	from      event                                             to
//	open      the reader answers the command                    ready
//	          [Slot.Submit], and no earlier job is in the way   running
//	          [Slot.Submit] otherwise                           waiting
//	waiting   the last blocker has started or completed         starting
//	          an earlier job has executed it (chain.go)         running
//	starting  [Job.Started]                                     running
//	running   [Slot.Complete]                                   ready
//	          [Slot.Restart]                                    starting
//	          [Slot.RestartInRegister], [Slot.RestartInOrder]   waiting, or starting
//	ready     all earlier replies are taken                     taken
//	          an earlier job is repeated (repeat.go)            waiting
//	taken     the claim fails, so the job retries               running
//	          an earlier claim fails                            ready
//	          the reply is written or discarded                 settled and recycled
//
// [Slot.Restart] replaces a job's operations at once, because the job keeps its place on its keys.
// The other two restarts change that place, so the job first waits for the earlier jobs on its keys.
//
// A slot without a job goes from open to ready, at once or when its command has finished elsewhere.
// A long reply of the data backend is ready and taken once for each fragment (stream.go).
//
// When the connection dies, slots keep their flags and are not recycled. Every job that has started
// is abandoned: by the holder of the write lock, by the reader if its slot is uncommitted, or by the
// goroutine that is starting it. A job that still waits for its first start is discarded, although an
// earlier job in the register may already be executing it as a follower.
//
// invariants.go asserts these rules; see package invariant.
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
