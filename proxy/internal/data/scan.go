package data

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"redlock-proxy/internal/dial"
)

// Databases returns the databases that INFO keyspace lists. Kvrocks has other lines in that section too.
func Databases(info string) (databases []int) {
	for line := range strings.Lines(info) {
		var db int
		if _, err := fmt.Sscanf(line, "db%d:", &db); err == nil {
			databases = append(databases, db)
		}
	}
	return databases
}

// pace says how a scan shares the server with its clients, and when it gives up.
type pace struct {
	pause time.Duration // after each page, as a multiple of the page's duration
	from  time.Time     // the pauses begin at this time
	until time.Time     // unless it is zero, a database gets no further page after this time
}

// next returns the size of the next page, and the pause after it.
func (p pace) next() (count string, pause time.Duration) {
	if p.pause == 0 || time.Now().Before(p.from) {
		return "1000", 0
	}
	return "100", p.pause
}

// scan shows the keys of a database, some at a time.
func scan(ctx context.Context, c *dial.Conn, db int, p pace, see func(keys []dial.Reply) error) error {
	if _, err := c.Do([]string{"SELECT", strconv.Itoa(db)}); err != nil {
		return err
	}
	for cursor := "0"; ; {
		begun := time.Now()
		count, pause := p.next()
		replies, err := c.Do([]string{"SCAN", cursor, "COUNT", count})
		if err != nil {
			return err
		}
		e := replies[0].Elements()
		if len(e) != 2 {
			return replyError("SCAN", replies[0])
		}
		if err := see(e[1].Elements()); err != nil {
			return err
		}
		if cursor = e[0].Text; cursor == "0" || !p.until.IsZero() && time.Now().After(p.until) {
			return ctx.Err()
		}
		dial.Pause(ctx, pause*time.Since(begun)) // between half of it and all
	}
}

// scanAll is scan for every database. The server has the timeout for each page.
func scanAll(ctx context.Context, c *dial.Conn, p pace, timeout time.Duration, see func(db int, keys []dial.Reply) error) error {
	info, err := require(c, "INFO", "keyspace")
	if err != nil {
		return err
	}
	extend := func() { _ = c.SetDeadline(time.Now().Add(timeout)) } // if this fails, so does the next command
	for _, db := range Databases(info.Text) {
		extend()
		err := scan(ctx, c, db, p, func(keys []dial.Reply) error {
			extend()
			return see(db, keys)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func lockKeysOf(page []dial.Reply, isLock func(key []byte) bool) (names []string) {
	for _, key := range page {
		if isLock([]byte(key.Text)) {
			names = append(names, key.Text)
		}
	}
	return names
}

// lockTTLs calls note with the remaining time of each key that exists; without an expiry it
// is negative. It is 0 for a key that the proxy may not read, which may not exist.
func lockTTLs(c *dial.Conn, keys []string, note func(key string, ttl time.Duration)) error {
	if len(keys) == 0 {
		return nil
	}
	asked := make([][]string, len(keys))
	for i, key := range keys {
		asked[i] = []string{"PTTL", key}
	}
	replies, err := c.Do(asked...)
	for i, ttl := range replies {
		if ttl.IsError() && !isDenial(ttl) {
			return replyError("PTTL", ttl)
		}
		if ms := ttl.Int(); ms != -2 { // or it has ended
			note(keys[i], time.Duration(ms)*time.Millisecond)
		}
	}
	return err
}
