// Package keyspace is a small Redis in memory: the keys of one group, of any type,
// each with its own TTL.
//
//	keys, err := keyspace.Decode(group, value, age, grace)
//	reply := keys.Do(args, now)
//	if keys.Changed() {
//		value, life = keys.Encode(nil), keys.Life()
//	}
//
// The rules a reader needs:
//
//   - A group is the hash tag of its keys, see [Group]. All of them are one value,
//     which somebody else keeps; a command changes all or nothing of it.
//   - Replies, errors and formats of numbers are those of Redis 7. Fields of hashes
//     and members of sets keep the order in which they came.
//   - Decode checks every key, but builds only those that are used (cold.go).
//   - Time stands still between Decode and Encode.
//   - For its client a key ends with its TTL; but here it is there until its grace
//     is over too. Who is told that a lock is free must never be told so before its
//     holder's time is over, whatever clocks and networks do.
//   - Bytes are shared: those of the value and of the arguments must not be modified
//     as long as the keys, a reply or an encoding of them is in use.
//
// It knows nothing of scripts, connections and masters.
package keyspace
