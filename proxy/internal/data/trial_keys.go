package data

import (
	"context"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/proxy/internal/keyshape"
	"redlock-proxy/proxy/internal/migrate/movable"
)

const (
	// The dry run measures the keys again after up to measureInterval, or after up to measurePace
	// times the duration of the last scan if that is longer.
	measureInterval = 5 * time.Second
	measurePace     = 40

	unmovableTitle = "Keys that cannot be carried"
)

// watchTrialKeys keeps the dry run's list of keys that cannot be carried up to date, until ctx ends.
func (r *Redis) watchTrialKeys(ctx context.Context) {
	for ctx.Err() == nil {
		began, pause := time.Now(), measureInterval
		lines, err := r.measureTrialKeys(ctx)
		if err != nil {
			lines = []string{unmovableTitle + ": unknown (" + err.Error() + ")."}
		}
		if _, up := r.State(); up { // a timeout says nothing about the cost of a scan
			pause = max(pause, measurePace*time.Since(began))
		}
		r.trial.mu.Lock()
		r.trial.unmovable = lines
		r.trial.mu.Unlock()
		dial.Pause(ctx, pause)
	}
}

func (r *Redis) measureTrialKeys(ctx context.Context) ([]string, error) {
	conn, err := r.open(ctx)
	if err != nil {
		return nil, err
	}
	closeConn := func() { _ = conn.Close() }
	defer closeConn()
	defer context.AfterFunc(ctx, closeConn)()
	var found tally
	err = findUnmovable(ctx, &dial.Conn{Conn: conn}, r.trial.Rules.IsLock, time.Time{}, func(key movable.Key) {
		found.add(`"` + keyshape.Of(key.Name) + `" ` + key.Reason)
	})
	lines := found.lines(unmovableTitle)
	if found.total > 0 {
		lines = append(lines, "To leave such a key on the backend, "+movable.LeaveTogether+".")
	}
	return lines, err
}
