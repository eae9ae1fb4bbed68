package data

import (
	"context"
	"strconv"
	"strings"
	"time"

	"redlock-proxy/proxy/internal/migrate/movable"
	"redlock-proxy/redlock/dial"
)

// findUnmovable scans every database, and calls found with each lock key for which REDLOCK MOVE MASTERS CARRY
// would refuse. Unless until is zero, the scan ends at that time, and may miss keys.
func findUnmovable(ctx context.Context, c *dial.Conn, isLock func(key []byte) bool, until time.Time, found func(movable.Key)) error {
	info, err := require(c, "INFO", "keyspace")
	if err != nil {
		return err
	}
	for _, database := range databasesOf(info.Text) {
		var survey movable.Survey
		db, _ := strconv.Atoi(database) // SELECT rejects any other name
		reported := map[string]bool{}   // SCAN may repeat a key
		err := scan(ctx, c, database, pace{pause: 1}, until, func(page []dial.Reply) error {
			_ = c.SetDeadline(time.Now().Add(time.Minute)) // if this fails, so does the next command
			keys, err := survey.Measure(c.Do, db, lockKeysOf(page, isLock))
			for _, key := range keys {
				if key.Reason != "" && !reported[key.Name] {
					reported[strings.Clone(key.Name)] = true
					found(key)
				}
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
