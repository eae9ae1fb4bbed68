// Package keyscan lists the client keys of one database: KEYS, SCAN, DBSIZE, RANDOMKEY, and the
// survey that REDLOCK LOCKS shows.
//
//   - A key is listed if a quorum may hold it. A master that was not read counts as holding it,
//     because a listing must not show a held lock as free.
//   - Listing only reads. It reaches masters through [Member], and cannot change a vote.
//   - Each call owns its connections and state. Its memory is bounded, except that a count
//     keeps a hash of each name on which the masters differ.
package keyscan
