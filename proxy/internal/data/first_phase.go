package data

import (
	"context"
	"errors"

	"redlock-proxy/internal/dial"
	"redlock-proxy/redlock/membership"
)

var errFoundLock = errors.New("a lock key was found")

// FirstPhase returns the phase in which a new quorum starts. The locks stay on this server if it has a
// lock key. They start on the masters if it has none, cannot be scanned or is too old for a migration.
//
// The phase is ToData rather than OnData, because that is safe even if another proxy decides otherwise.
// The scan has no time limit, which would make the result depend on the machine's load.
func (r *Redis) FirstPhase(ctx context.Context) membership.Phase {
	err := withConn(ctx, r.open, func(c *dial.Conn) error {
		if !r.CanMigrate() {
			return nil
		}
		return scanAll(ctx, c, pace{}, r.cfg.DataTimeout, func(_ int, keys []dial.Reply) error {
			if len(lockKeysOf(keys, r.isLockItself)) > 0 {
				return errFoundLock
			}
			return nil
		})
	})
	if errors.Is(err, errFoundLock) {
		r.keepsLocks.Store(true)
		return membership.ToData
	}
	if err != nil && ctx.Err() == nil { // locks must not depend on the backend
		r.cfg.Logger.Warn("bootstrapping without a scan of the data backend for held locks", "error", err)
	}
	return membership.OnMasters
}

// KeepsLocks reports whether [Redis.FirstPhase] has found a lock key.
func (r *Redis) KeepsLocks() bool { return r.keepsLocks.Load() }

// CanMigrate reports whether the server's WATCH notices an expiry, which a migration needs.
func (r *Redis) CanMigrate() bool { return r.AtLeast(6, 0, 9) }
