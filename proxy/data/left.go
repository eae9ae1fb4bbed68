package data

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"redlock-proxy/redlock/dial"
)

// Left is some locks, of which an operator is told.
type Left struct {
	More bool // than were added

	n       int
	first   []string
	longest time.Duration
	endless string // one that has no end
}

// Add adds one; without an end its remaining time is negative.
func (l *Left) Add(key string, ttl time.Duration) {
	if l.n++; len(l.first) < 3 {
		l.first = append(l.first, fmt.Sprintf("%.64q", key))
	}
	if l.longest = max(l.longest, ttl); ttl < 0 {
		l.endless = fmt.Sprintf("%.64q", key)
	}
}

// String is empty if there are none.
func (l *Left) String() string {
	if l.n == 0 && !l.More {
		return ""
	}
	text := fmt.Sprintf("%d, including %s; longest TTL %s", l.n, strings.Join(l.first, ", "), max(l.longest.Round(time.Second), time.Second))
	if l.More {
		text = "more than " + text
	}
	if l.endless != "" {
		text += fmt.Sprintf(", and %s has no TTL", l.endless)
	}
	return text
}

// Locks tells of all locks that are on this server, in whatever database.
func (r *Redis) Locks(ctx context.Context) (string, error) {
	return r.keysMatching(ctx, r.isLockItself)
}

// LocksUnder is Locks for the keys that are locks by any of these routings, and their companions.
func (r *Redis) LocksUnder(ctx context.Context, routings []Routing) (string, error) {
	var matchers []func([]byte) bool
	for _, routing := range routings {
		matchers = append(matchers, routing.Matcher())
	}
	return r.keysMatching(ctx, matchers...)
}

func (r *Redis) keysMatching(ctx context.Context, matchers ...func([]byte) bool) (string, error) {
	isLock := func(key string) bool {
		return slices.ContainsFunc(matchers, func(matches func([]byte) bool) bool { return matches([]byte(key)) })
	}
	conn, err := r.open(ctx)
	if err != nil {
		return "", r.unreachable(err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	c, left := dial.Conn{Conn: conn}, &Left{}
	info, err := require(&c, "INFO", "keyspace")
	if err != nil {
		return "", err
	}
	for _, db := range databasesOf(info.Text) {
		err := scan(ctx, &c, db, 1, time.Time{}, func(keys []dial.Reply) error {
			_ = c.SetDeadline(time.Now().Add(time.Minute))
			return lockTTLs(&c, keys, isLock, left.Add)
		})
		if err != nil {
			return "", err
		}
	}
	return left.String(), nil
}
