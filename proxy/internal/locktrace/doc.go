// Package locktrace finds out what a command in the register did with locks. The register stores
// counters and rate limiters too, so a lock is recognized by the commands that use its key.
//
//	result := locktrace.Run(cmd, keys, proto) // in place of cmd.RunOn
//	for _, use := range result.Uses { … }
//
// The rules:
//
//  1. An owner is an argument of the client's command that is not a number.
//  2. A string is acquired when it is set to an owner.
//  3. A hash is acquired when a script checks the key with EXISTS or reads its mode, adds an owner
//     with the count 1, and sets a TTL. Redisson's locks do that.
//  4. A sorted set is acquired when a script looks an owner up, adds it with a future time as its
//     score, and sets a TTL. Symfony's locks do that.
//  5. A script that checks a key and leaves it alone was denied if it acquires that key in an empty
//     database. Otherwise it has missed a lock that it expected to hold.
//
// The result is only reported, with one exception: the key store drops the late release of a client
// that has departed, and asks [Result.Releases] which writes are releases.
package locktrace
