// Package keyscan lists the client keys of one database: KEYS, SCAN, DBSIZE, RANDOMKEY, and the
// survey that REDLOCK LOCKS shows.
//
//   - A key is listed if a quorum may hold it. A master that was not read counts as holding it,
//     because a listing must not show a held lock as free.
//   - Listing only reads. It reaches masters through [Member], and cannot change a vote.
//   - Each call owns its connections and caches, and its memory is bounded.
package keyscan
