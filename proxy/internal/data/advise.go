package data

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/proxy/internal/lockuse"
)

const (
	maxWindowBytes = 20 << 20
	maxScannedKeys = 100_000
	maxScanTime    = 10 * time.Second
	replyTimeout   = time.Minute
)

// Advise reads MONITOR on a running Redis for span, samples its key names, and writes which
// keys are locks and how to protect them. It changes nothing and keeps no values.
// If ctx ends during span, the advice rests on what was read until then.
func Advise(ctx context.Context, w io.Writer, addr dial.Addr, span time.Duration) error {
	a := adviser{redis: &Redis{cfg: Config{Addr: addr}}, report: report{addr: &addr}}
	a.seen = lockuse.NewRecognizer(KeysOf, Matcher)
	for _, step := range []func(context.Context, *dial.Conn) error{
		a.findLibraries, a.sampleKeys,
		func(ctx context.Context, c *dial.Conn) error { return a.monitor(ctx, c, span) },
	} {
		if err := a.connected(ctx, step); err != nil {
			return fmt.Errorf("%s: %w", addr.Address, err)
		}
	}
	a.events = a.connected(context.WithoutCancel(ctx), a.findEventSubscribers) != nil || a.events
	_ = a.connected(context.WithoutCancel(ctx), a.findQueueingClients) // without it, the report still mentions --data-wait
	a.Advice = a.seen.Advice()
	a.unmeasured = a.connected(context.WithoutCancel(ctx), a.measure)
	var text strings.Builder
	a.write(&text)
	_, err := io.WriteString(w, text.String())
	return err
}

type adviser struct {
	report
	redis *Redis
	seen  *lockuse.Recognizer
}

// window describes what was read from MONITOR.
type window struct {
	denied   string // the error code, if the server refused
	commands int
	length   time.Duration
	full     bool // it reached maxWindowBytes
}

// connected runs one step on a new connection.
func (a *adviser) connected(ctx context.Context, step func(context.Context, *dial.Conn) error) error {
	conn, err := a.redis.open(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(replyTimeout))
	return step(ctx, &dial.Conn{Conn: conn})
}

func (a *adviser) findLibraries(_ context.Context, c *dial.Conn) error {
	known := []string{"SCRIPT", "EXISTS"}
	for _, s := range scripts {
		known = append(known, s.sha)
	}
	replies, err := c.Do(known)
	if err != nil {
		return err
	}
	for i, e := range replies[0].Elements() {
		if e.Int() == 1 && i < len(scripts) && !slices.Contains(a.libraries, scripts[i].library) {
			a.libraries = append(a.libraries, scripts[i].library)
			if slices.Contains(nodeLockLibraries, scripts[i].library) {
				a.addQueueing(scripts[i].library)
			}
		}
	}
	return nil
}

var (
	anySubscription   = regexp.MustCompile(`pubsub_(channels|patterns):[1-9]`)
	eventSubscription = regexp.MustCompile(`(?i)^\S+ \[\d+ \S+\] "p?subscribe" .*"__key`)
)

// findEventSubscribers notes whether a client may wait for keyspace events. What it cannot read counts as yes.
func (a *adviser) findEventSubscribers(_ context.Context, c *dial.Conn) error {
	replies, err := c.Do([]string{"INFO", "stats"})
	if err != nil || !a.events && !anySubscription.MatchString(replies[0].Text) {
		return err
	}
	replies, err = c.Do([]string{"CONFIG", "GET", "notify-keyspace-events"}, []string{"PUBSUB", "NUMPAT"}, []string{"PUBSUB", "CHANNELS", "__key*"})
	if err == nil {
		setting, subscribed := replies[0].Elements(), replies[1].IsError() || replies[1].Int() > 0 || replies[2].IsError() || len(replies[2].Elements()) > 0
		a.events = (a.events || subscribed) && (len(setting) != 2 || strings.ContainsAny(setting[1].Text, "KE"))
	}
	return err
}

// sampleKeys finds idle locks, and the idle data that a pattern must not match.
// Each database gets an equal share of the limits.
func (a *adviser) sampleKeys(ctx context.Context, c *dial.Conn) error {
	databases, err := ListDatabases(c.Do)
	if err != nil {
		return err
	}
	for _, db := range databases {
		if err := a.sampleDatabase(ctx, c, db, len(databases)); err != nil {
			return err
		}
	}
	return nil
}

func (a *adviser) sampleDatabase(ctx context.Context, c *dial.Conn, db, shares int) error {
	left, enough := maxScannedKeys/shares, errors.New("enough keys")
	err := scan(ctx, c, db, pace{pause: 4, until: time.Now().Add(maxScanTime / time.Duration(shares))}, func(keys []dial.Reply) error {
		if left <= 0 {
			return enough
		}
		left -= len(keys)
		for _, key := range keys {
			a.seen.Stored(key.Text, false)
		}
		return lockTTLs(c, lockKeysOf(keys, soundsLikeLock), func(key string, ttl time.Duration) { a.seen.Stored(key, ttl < 0) })
	})
	if errors.Is(err, enough) {
		return nil
	}
	return err
}

// monitor reads one unbroken window. It ends with QUIT, whose reply follows every command
// that the server has executed until then.
func (a *adviser) monitor(ctx context.Context, c *dial.Conn, span time.Duration) error {
	start := time.Now()
	_ = c.SetDeadline(start.Add(span + replyTimeout))
	if _, err := c.Write(dial.AppendCommand(nil, "MONITOR")); err != nil {
		return err
	}
	limited := &io.LimitedReader{R: c.Conn, N: maxWindowBytes}
	lines := bufio.NewReader(limited)
	if first, err := lines.ReadString('\n'); err != nil {
		return fmt.Errorf("MONITOR: %w", err)
	} else if first[0] == '-' {
		a.window.denied = dial.ErrorCode(strings.TrimSpace(first[1:]))
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, span)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _, _ = c.Write(dial.AppendCommand(nil, "QUIT")) })()
	err := a.readWindow(lines)
	a.window.length, a.window.full = time.Since(start), limited.N == 0
	if err != nil && !a.window.full {
		return fmt.Errorf("MONITOR: %w", err)
	}
	return nil
}

func (a *adviser) readWindow(lines *bufio.Reader) error {
	for {
		line, err := lines.ReadBytes('\n')
		switch {
		case err != nil:
			return err
		case string(line) == "+OK\r\n":
			a.seen.Flush()
			return nil
		case a.seen.Line(line):
			a.window.commands++
			a.events = a.events || eventSubscription.Match(line)
			a.readHandshake(line)
		}
	}
}
