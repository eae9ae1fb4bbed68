package data

import (
	"context"
	"fmt"
	"strings"
	"time"

	"redlock-proxy/redlock/dial"
)

// databasesOf are those that have keys, by INFO keyspace.
func databasesOf(info string) (databases []string) {
	for line := range strings.Lines(info) {
		if db, _, ok := strings.Cut(strings.TrimPrefix(line, "db"), ":"); ok {
			databases = append(databases, db)
		}
	}
	return databases
}

// scan shows the keys of a database, some at a time, all of them or until a time. After each
// it pauses for so many times as long as it took.
func scan(ctx context.Context, c *dial.Conn, db string, pause time.Duration, until time.Time, see func(keys []dial.Reply) error) error {
	if _, err := c.Do([]string{"SELECT", db}); err != nil {
		return err
	}
	for cursor := "0"; ; {
		begun := time.Now()
		replies, err := c.Do([]string{"SCAN", cursor, "COUNT", "100"})
		if err != nil {
			return err
		}
		e := replies[0].Elements()
		if len(e) != 2 {
			return fmt.Errorf("SCAN: %s", replies[0])
		}
		if err := see(e[1].Elements()); err != nil {
			return err
		}
		if cursor = e[0].Text; cursor == "0" || !until.IsZero() && time.Now().After(until) {
			return ctx.Err()
		}
		dial.Pause(ctx, pause*time.Since(begun)) // between half of it and all
	}
}

// lockTTLs calls note with the remaining time of each key that is a lock; without an expiry it
// is negative.
func lockTTLs(c *dial.Conn, keys []dial.Reply, isLock func(key string) bool, note func(key string, ttl time.Duration)) error {
	var asked [][]string
	for _, key := range keys {
		if isLock(key.Text) {
			asked = append(asked, []string{"PTTL", key.Text})
		}
	}
	if len(asked) == 0 {
		return nil
	}
	replies, err := c.Do(asked...)
	for i, ttl := range replies {
		if ms := ttl.Int(); ms != -2 { // or it has ended
			note(asked[i][1], time.Duration(ms)*time.Millisecond)
		}
	}
	return err
}
