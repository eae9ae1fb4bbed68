package moving

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/proxy/internal/migrate/carry"
)

// A proxy completes two moves without an operator: the one in which a new quorum starts on a backend
// with locks, and an inherited one; see [Term.isInherited].

// A failed attempt is repeated after retryPause plus retryPace times its duration, because it scans the backend.
const (
	retryPause = time.Second
	retryPace  = 4
)

// completeMoves runs the unattended moves until ctx ends.
func (m *Moves) completeMoves(ctx context.Context, log *slog.Logger) {
	for ; ctx.Err() == nil; dial.Pause(ctx, glance) {
		switch t := m.recent(); {
		case t != nil && t.Phase == carry.FirstMove:
			log.Warn("locks start on the data backend, because it has keys that match --lock-keys",
				"what_to_do", "Point all clients at the proxies, then run REDLOCK MOVE MASTERS.")
			m.complete(ctx, log, t)
		case t.isInherited():
			log.Info("completing a move that an earlier release has begun without CARRY")
			m.complete(ctx, log, t)
		}
	}
}

// complete tries to complete the move of a term, with the usual checks, until that term ends.
func (m *Moves) complete(ctx context.Context, log *slog.Logger, t *Term) {
	var due time.Time
	for warned := false; ctx.Err() == nil && m.Present() == t; dial.Pause(ctx, glance) {
		begun := time.Now()
		if begun.Before(due) {
			continue
		}
		j := m.coordinator.startIfIdle(t.destination(), m.run)
		if j == nil {
			continue
		}
		<-j.done
		due = time.Now().Add(retryPause + retryPace*time.Since(begun))
		refused := j.err != nil && !errors.Is(j.err, errReplaced) && ctx.Err() == nil
		if refused && !warned { // the error can name a key, so only status shows it
			log.Warn("cannot complete the move; retrying", "what_to_do", "REDLOCK STATUS shows the reason and its remedy.")
			warned = true
		}
	}
}
