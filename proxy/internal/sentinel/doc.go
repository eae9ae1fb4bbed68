// Package sentinel chooses the proxy that Redis Sentinel clients connect to, and
// answers their SENTINEL commands.
//
// The chosen proxy is the leader. It is only a routing hint: every proxy serves every
// lock, so two leaders or none cannot affect safety.
//
//   - Each proxy publishes a heartbeat on a shard channel of the masters. Nothing is
//     stored, and one shared master is enough.
//   - A peer whose heartbeats stop is asked directly, on its Sentinel port. A proxy
//     that has lost the masters therefore still names one that has not.
//   - All proxies order the live peers in the same way. The first one claims a new
//     epoch, which keeps it first when others start or return.
//   - A standby claims the next epoch if it serves more than the leader for a second.
//
// Connections, authentication and subscriptions belong to package proxy.
package sentinel
