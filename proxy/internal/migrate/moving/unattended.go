package moving

import (
	"context"
	"log/slog"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/proxy/internal/migrate/carry"
	"redlock-proxy/redlock/membership"
)

// completeMoves ends the move in which a new quorum starts, and turns an inherited one into a
// carrying one. While that is refused, status shows why.
func (m *Moves) completeMoves(ctx context.Context, log *slog.Logger) {
	for seen := (*Term)(nil); ctx.Err() == nil; dial.Pause(ctx, glance) {
		t, begun := m.Present(), time.Now()
		first := t != nil && t != seen && m.KeepsLocks() && t.Phase == carry.Toward(membership.OnData, 0)
		if first {
			log.Warn("locks start on the data backend, because it has keys that match --lock-keys",
				"what_to_do", "Point all clients at the proxies, then run REDLOCK MOVE MASTERS.")
		} else if !t.isInherited() || m.locks.Now() < t.from {
			continue
		}
		j := m.jobFor((t.Phase + 1).Place(), false)
		if <-j.done; j.err != nil && ctx.Err() == nil {
			if t != seen {
				log.Warn("cannot complete the move", "error", j.err, "what_to_do", "Repeat REDLOCK MOVE.")
			}
			for until := time.Now().Add(max(rescanSoon, scanPace*time.Since(begun))); m.Present() == t && time.Now().Before(until) && ctx.Err() == nil; {
				dial.Pause(ctx, glance)
			}
			m.coordinator.forget(j)
		}
		seen = t
	}
}
