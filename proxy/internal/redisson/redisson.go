// Package redisson recognizes the lock scripts of Redisson, and those that must not run twice.
//
// Redisson's Sentinel client polls for the master's address. When the address changes, it closes
// its connections and resends the unanswered scripts. A repeated acquire raises the hold count,
// so the lock stays held after its release. A repeated release of a semaphore adds a permit.
//
// Renewals, reads and releases that leave a marker are safe to repeat. Redisson never resends a
// latch's countDown.
package redisson

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tidwall/redcon"

	"redlock-proxy/internal/descriptor"
)

// SwitchTime covers Redisson's default poll interval of 1 s and the opening of its new pool.
// Together with the pause of all clients, it is less than Redisson's default timeout of 3 s.
const SwitchTime = 2 * time.Second

// MarkerAdvice is the remedy for unlock markers that stay until they expire. The affected versions
// delete a marker with the client's ID in its name instead of the request's.
const MarkerAdvice = "Upgrade Redisson to 4.3.0 or later, because versions 3.52.0 to 4.2.0 do not delete their unlock markers."

const (
	namePrefix       = "redisson_" // of its channels and of the keys beside a lock
	unlockMarker     = "redisson_unlock_latch:"
	semaphoreChannel = "redisson_sc:"
	// semaphoreAcquire identifies the only script whose arguments have nothing of Redisson's.
	semaphoreAcquire = "then local val = redis.call('decrby', KEYS[1], ARGV[1]); return 1; end;"
)

var (
	// holder is the client's UUID and a thread's ID.
	holder = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}:-?\d+(:write)?$`)
	// countsHolds matches a change of a hold count. The fair locks set the first hold with HSET.
	countsHolds = regexp.MustCompile(`(?i)'hincrby', KEYS\[1\]|'hset', KEYS\[1\], ARGV\[2\], 1\)`)
	// countsPermits does not match the return of expired permits, which is also part of a renewal.
	countsPermits = regexp.MustCompile(`'(in|de)crby', KEYS\[1\], (ARGV|removed)|'set', KEYS\[1\], \S+ \+ `)
)

// MayBeLibrary reports whether a client with this LIB-NAME may be Redisson, which sends none so far.
func MayBeLibrary(name string) bool {
	return name == "" || strings.Contains(strings.ToLower(name), "redisson")
}

// UnsafeToRepeat reports whether a batch is one such script, with at most waits for replicas and
// Redisson's periodic PING. The batch must not be empty. textOf returns the script with a SHA1, or "".
func UnsafeToRepeat(batch []redcon.Command, textOf func(sha []byte) string) bool {
	first := max(slices.IndexFunc(batch, doesWork), 0)
	script, keysAndArgs := scriptOf(batch[first].Args, textOf)
	return !slices.ContainsFunc(batch[first+1:], doesWork) && changesCount(script, keysAndArgs)
}

// Recognize reports whether a command is a script on one of Redisson's locks or semaphores, or on
// another hash lock, which checks its owner with HEXISTS as Redisson's do.
func Recognize(args [][]byte, textOf func(sha []byte) string) (isLock, isRedisson bool) {
	script, keysAndArgs := scriptOf(args, textOf)
	checksOwner := strings.Contains(script, "hexists") || strings.Contains(script, "HEXISTS")
	isRedisson = names(keysAndArgs, namePrefix) || strings.Contains(script, semaphoreAcquire) ||
		checksOwner && slices.ContainsFunc(keysAndArgs, isHolder)
	return checksOwner || isRedisson, isRedisson
}

// isHolder tests the position of the colon first, because the pattern is too slow for every argument.
func isHolder(arg []byte) bool {
	const uuidLength = 36
	return len(arg) > uuidLength && arg[uuidLength] == ':' && holder.Match(arg)
}

// scriptOf returns nothing for a command that is not a script with a key or an argument.
func scriptOf(args [][]byte, textOf func(sha []byte) string) (script string, keysAndArgs [][]byte) {
	if len(args) < 4 {
		return "", nil
	}
	switch descriptor.For(args).Name {
	case "eval":
		return string(args[1]), args[3:]
	case "evalsha":
		return textOf(args[1]), args[3:]
	}
	return "", nil
}

func names(keysAndArgs [][]byte, part string) bool {
	return slices.ContainsFunc(keysAndArgs, func(arg []byte) bool { return bytes.Contains(arg, []byte(part)) })
}

func doesWork(cmd redcon.Command) bool {
	is := func(name string) bool { return bytes.EqualFold(cmd.Args[0], []byte(name)) }
	return !is("wait") && !is("waitaof") && !is("ping")
}

// changesCount reports whether each run of a script changes a number of holds or permits.
func changesCount(script string, keysAndArgs [][]byte) bool {
	switch {
	case names(keysAndArgs, unlockMarker):
		return false
	case names(keysAndArgs, semaphoreChannel):
		return countsPermits.MatchString(script)
	case slices.ContainsFunc(keysAndArgs, isHolder):
		return countsHolds.MatchString(script)
	}
	return strings.Contains(script, semaphoreAcquire)
}
