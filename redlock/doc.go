// Package redlock decides, by majority vote over N independent Redis masters,
// who holds a lock. It implements the algorithm of
// https://redis.io/docs/latest/develop/clients/patterns/distributed-locks/
// for one primitive, the [Swap]: an atomic change of one key by a decision
// table.
//
// The rules a reader needs:
//
//   - A [Quorum] sends one Swap to all its masters at once and decides at the
//     decisive vote; the slowest master is never waited for.
//   - A vote is what a master saw and whether it applied the table. A master
//     that did not answer in time, failed, or may not vote is "unknown", and
//     unknown is never reported as held, free, extended or released.
//   - A grant is valid only if it is claimed in time: see [Op] and late.go.
//   - A key is absent once its TTL ends, but excludes others for its padding: see expiry.go.
//   - Every attempt has its own [GrantID], so clients may share or reuse tokens.
//   - A delete leaves a trace, so only one of several racing deletes wins: see trace.go.
//   - What a failed attempt created is removed again, and only that.
//   - What a master missed it gets back: see healing.go.
//   - All time is monotonic, taken from a [Clock].
//
// There is no network here. A [Master] is whatever answers calls, and [Config] has what
// else must be known of the masters.
//
// What a reader may look for:
//
//   - Why does a master not vote? Who belongs to a quorum? Package membership.
//   - What is said about that, in the log and elsewhere? Package health.
//   - How are masters reached, and given back the locks that they lost? Package masters.
//   - How are hashes and counters kept? Package register.
//   - Whose turn is it, among those who wait for a lock? Package queue.
//   - How do messages get from one proxy to another? Package pubsub.
package redlock
