package data

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"redlock-proxy/redlock/dial"
)

// Advise looks at a running Redis for a while and writes which of its keys are locks, and
// how to start a proxy that protects them. It only reads, and no values; most of the time
// it leaves the server alone.
func Advise(ctx context.Context, w io.Writer, addr dial.Addr, span time.Duration) error {
	r := &Redis{cfg: Config{Addr: addr}}
	conn, err := r.open(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w", addr.Address, err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	a := adviser{Conn: dial.Conn{Conn: conn}, found: map[string]*sighting{}, end: time.Now().Add(span)}
	if err := a.look(ctx); err != nil {
		return fmt.Errorf("%s: %w", addr.Address, err)
	}
	a.write(w, &addr)
	return nil
}

type adviser struct {
	dial.Conn
	libraries []string
	found     map[string]*sighting // by pattern
	end       time.Time
}

// sighting is what was seen of the keys that fit a pattern.
type sighting struct {
	keys    map[string]bool
	longest time.Duration // TTL
	endless bool          // some have none
}

// mostSightings bounds the keys that are told apart.
const mostSightings = 10_000

// look looks at all databases, again and again: locks come and go.
func (a *adviser) look(ctx context.Context) error {
	a.SetDeadline(a.end.Add(time.Minute))
	known := []string{"SCRIPT", "EXISTS"}
	for _, s := range scripts {
		known = append(known, s.sha)
	}
	replies, err := a.Do(known, []string{"INFO", "keyspace"})
	if err != nil {
		return err
	}
	for i, e := range replies[0].Elements() {
		if e.Int() == 1 && !slices.Contains(a.libraries, scripts[i].library) {
			a.libraries = append(a.libraries, scripts[i].library)
		}
	}
	if replies[1].IsError() {
		return fmt.Errorf("INFO: %s", replies[1])
	}
	databases := databasesOf(replies[1].Text)
	for first := true; first || time.Now().Before(a.end); first = false {
		for _, db := range databases {
			// For each moment that the server has worked for us it is left alone for nine.
			if err := scan(ctx, &a.Conn, db, 18, a.end, a.see); err != nil {
				return err
			}
		}
		dial.Pause(ctx, 200*time.Millisecond)
	}
	return ctx.Err()
}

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
func scan(ctx context.Context, c *dial.Conn, db string, pause time.Duration, until time.Time, see func(db string, keys []dial.Reply) error) error {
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
		if err := see(db, e[1].Elements()); err != nil {
			return err
		}
		if cursor = e[0].Text; cursor == "0" || !until.IsZero() && time.Now().After(until) {
			return ctx.Err()
		}
		dial.Pause(ctx, pause*time.Since(begun)) // between half of it and all
	}
}

// see asks for the TTLs of those keys that are named like locks.
func (a *adviser) see(db string, keys []dial.Reply) error {
	return lockTTLs(&a.Conn, keys, soundsLikeLock, func(key string, ttl time.Duration) { a.note(patternOf(key), db+" "+key, ttl) })
}

// lockTTLs calls note with the remaining time of each key that is a lock; without an end it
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

func (a *adviser) note(pattern, key string, ttl time.Duration) {
	s := a.found[pattern]
	switch {
	case s == nil && len(a.found) >= mostPatterns:
		return
	case s == nil:
		s = &sighting{keys: map[string]bool{}}
		a.found[pattern] = s
	}
	if len(s.keys) < mostSightings {
		s.keys[key] = true
	}
	s.longest, s.endless = max(s.longest, ttl), s.endless || ttl < 0
}

func (a *adviser) write(w io.Writer, addr *dial.Addr) {
	fmt.Fprintf(w, "Lock libraries with scripts cached on %s: %s\n", addr.Address, orNone(a.libraries))
	fmt.Fprintln(w, "All of these work with redlock-proxy. Libraries that use other scripts, or none, are not detected.")
	if len(a.found) == 0 {
		fmt.Fprintln(w, "\nNo key is named like a lock. Try again while locks are held, or run the proxy with only --data:\nREDLOCK STATUS then lists the keys that clients use as locks.")
		return
	}
	patterns := slices.Sorted(maps.Keys(a.found))
	fmt.Fprintln(w, "\nKeys that are named like locks:")
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "PATTERN\tSEEN\tLONGEST TTL")
	for _, pattern := range patterns {
		s, ttl := a.found[pattern], "no expiry"
		if !s.endless {
			ttl = max(s.longest.Round(time.Second), time.Second).String()
		}
		fmt.Fprintf(table, "%s\t%d\t%s\n", strconv.QuoteToGraphic(pattern), len(s.keys), ttl)
	}
	table.Flush()
	fmt.Fprintf(w, "\nRemove patterns that are not locks, and fill in your three masters and any placeholder in capitals.\n"+
		"If clients hold locks during the switch, follow docs/migration.md.\n"+
		"redlock-proxy --masters redis-1:6379,redis-2:6379,redis-3:6379 %s --lock-keys '%s'\n", dataFlags(addr), strings.Join(patterns, ","))
}

// dataFlags returns shell-quoted flags that connect to addr, with placeholders for
// credentials and files.
func dataFlags(addr *dial.Addr) string {
	u, more := url.URL{Scheme: "redis", Host: addr.Address}, ""
	switch {
	case addr.Password != "" && addr.Username != "":
		u.User = url.UserPassword("USER", "PASSWORD")
	case addr.Password != "":
		u.User = url.UserPassword("", "PASSWORD")
	case addr.Username != "":
		u.User = url.User("USER")
	}
	if addr.TLS != nil {
		config := addr.TLS()
		u.Scheme, more = "rediss", tlsFlags(config)
		if name := config.ServerName; name != "" && !strings.EqualFold(name, u.Hostname()) {
			u.RawQuery = "server-name=" + url.QueryEscape(name)
		}
	}
	switch {
	case u.User != nil || addr.TLS != nil:
		return "--data '" + u.String() + "'" + more
	case strings.HasPrefix(addr.Address, "["):
		return "--data '" + addr.Address + "'"
	}
	return "--data " + addr.Address
}

func tlsFlags(config *tls.Config) (flags string) {
	switch {
	case config.InsecureSkipVerify:
		flags = " --data-tls-skip-verify"
	case config.RootCAs != nil:
		flags = " --data-tls-ca-cert-file CA_FILE"
	}
	if len(config.Certificates) > 0 || config.GetClientCertificate != nil {
		flags += " --masters-tls-cert-file CERT_FILE --masters-tls-key-file KEY_FILE"
	}
	return flags
}

func orNone(list []string) string {
	if len(list) == 0 {
		return "none"
	}
	return strings.Join(list, "; ")
}
