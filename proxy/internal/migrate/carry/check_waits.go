package carry

import (
	"fmt"
	"time"

	"redlock-proxy/proxy/internal/migrate/movable"
)

const (
	// A script may wait for a third of its lock's TTL. Libraries renew after a third or a half.
	ttlPerWait = 3
	// A script may always wait for maxAwaited keys. More keys count as timePerKey each, which
	// allows for slow disks.
	maxAwaited = 1000
	timePerKey = 10 * time.Millisecond

	maxSampled   = 8 // keys of a prefix whose TTL is read
	maxTTLMillis = 1 << 40

	waitRemedy = "Pause the clients of that script or give its locks a longer TTL, and repeat this command; or append FORCE if these locks may expire"
)

// heldLock is a lock whose script would wait.
type heldLock struct {
	Call
	ttl time.Duration // at the time of the call
}

// LongWait describes a script whose lock could expire while it waits for its keys, if there is one.
// The ages of the calls must be current.
func (k *Check) LongWait(w Waits) (movable.Risk, error) {
	shortest, err := k.shortestLocks(w.Calls)
	if err != nil {
		return movable.Risk{}, err
	}
	for db, keys := range k.keys {
		lock, held := shortest[db]
		var scan time.Duration
		if held {
			if scan, err = k.timeScan(db); err != nil {
				return movable.Risk{}, err
			}
		}
		if ttlPerWait*scan > lock.ttl {
			problem := fmt.Sprintf("the script %.40s computes its key names, so its calls would wait about %v for a scan of database %d, "+
				"which is over a third of its lock's TTL (%v)", lock.Script, scan.Round(time.Millisecond), db, lock.ttl.Round(100*time.Millisecond))
			return movable.Risk{Problem: problem, Advice: waitRemedy}, nil
		}
		if risk := manyKeys(keys, w.Prefixes, lock.ttl/ttlPerWait-scan); !risk.IsZero() {
			return risk, nil
		}
	}
	return movable.Risk{}, nil
}

// manyKeys describes a script whose keys may not move within the spare time, if there is one.
func manyKeys(keys []string, prefixes []Prefix, spare time.Duration) movable.Risk {
	for _, p := range prefixes {
		if n := len(startingWith(keys, string(p.Text))); n > max(maxAwaited, int(spare/timePerKey)) {
			return movable.Risk{
				Problem: fmt.Sprintf("the script %.40s computes its key names, so its calls could wait until the %d keys that match %q have moved", p.Script, n, string(p.Text)+"*"),
				Advice:  "Append FORCE after pausing its clients, or if its locks can wait that long for a renewal",
			}
		}
	}
	return movable.Risk{}
}

// timeScan does the work that a script would wait for.
func (k *Check) timeScan(db int) (time.Duration, error) {
	k.order.Progress(fmt.Sprintf("timing a scan of database %d", db))
	began := time.Now()
	_, _, err := k.t.remaining(db, routed(k.order.Routings))
	return time.Since(began), err
}

// shortestLocks returns the lock with the shortest TTL in each database. Adding the age of the
// call keeps a long lock that is about to expire from counting as a short one.
func (k *Check) shortestLocks(calls []Call) (map[int]heldLock, error) {
	shortest, began := map[int]heldLock{}, time.Now()
	for _, call := range calls {
		left, err := k.timeLeft(call)
		if err != nil {
			return nil, err
		}
		lock := heldLock{call, left + call.Age + time.Since(began)}
		if other, found := shortest[call.DB]; left > 0 && (!found || lock.ttl < other.ttl) {
			shortest[call.DB] = lock
		}
	}
	return shortest, nil
}

// timeLeft returns the remaining TTL of a call's key or, if that has none, the longest among some
// keys with its prefix. It returns 0 if none of them expires.
func (k *Check) timeLeft(call Call) (left time.Duration, err error) {
	if len(k.keys[call.DB]) == 0 {
		return 0, nil
	}
	if len(call.Key) > 0 {
		left, err = k.longestTTL(call.DB, []string{string(call.Key)})
	}
	if left > 0 || err != nil || len(call.Prefix) == 0 {
		return left, err
	}
	keys := startingWith(k.keys[call.DB], string(call.Prefix))
	return k.longestTTL(call.DB, keys[:min(len(keys), maxSampled)])
}

func (k *Check) longestTTL(db int, keys []string) (longest time.Duration, err error) {
	commands := make([][]string, len(keys))
	for i, key := range keys {
		commands[i] = []string{"PTTL", key}
	}
	err = k.t.attempt(db, func(l *link) error {
		for _, reply := range ask(l.source, commands...) {
			if reply.IsError() {
				return errorOf(reply)
			}
			longest = max(longest, time.Duration(min(reply.Int(), maxTTLMillis))*time.Millisecond)
		}
		return nil
	})
	return longest, err
}
