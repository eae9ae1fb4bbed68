package data

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/proxy/internal/lockuse"
	"redlock-proxy/proxy/internal/migrate/movable"
)

var errScanIncomplete = fmt.Errorf("the scan stopped after %s", maxScanTime)

// measure withdraws the patterns whose keys REDLOCK MOVE would refuse to carry. The locks are measured
// alone first, so that a possible lock with the same hash tag does not count against them.
func (a *adviser) measure(ctx context.Context, c *dial.Conn) error {
	err := a.withdrawUnmovable(ctx, c, lockuse.Patterns(a.Locks), nil)
	return cmp.Or(err, a.withdrawUnmovable(ctx, c, a.Offered(), lockuse.Patterns(a.Locks)))
}

// withdrawUnmovable measures the keys of some patterns, of which those in approved have already passed.
func (a *adviser) withdrawUnmovable(ctx context.Context, c *dial.Conn, patterns, approved []string) error {
	if len(patterns) == len(approved) {
		return nil
	}
	moving, passed := withPatterns(patterns, nil), withPatterns(approved, nil)
	until, found := time.Now().Add(maxScanTime), false
	err := findUnmovable(ctx, c, moving.IsLock, until, func(key movable.Key) {
		if !passed.IsLock([]byte(key.Name)) {
			a.seen.Unmovable(key.Name, key.Reason)
			found = true
		}
	})
	if err == nil && time.Now().After(until) {
		err = errScanIncomplete
	}
	if found {
		a.Advice = a.seen.Advice()
	}
	return err
}
