package masters

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"redlock-proxy/redlock/dial"
)

// lister reads one master for a scan. No call occupies the master for long.
type lister interface {
	// scan is SCAN. It may leave out names that do not match the pattern, but no hashes: a
	// group's name says nothing about its keys.
	scan(position uint64, count int, pattern []byte) (names []string, next uint64, err error)
	// types returns the TYPE of each name.
	types(names []string) ([]string, error)
	// read returns the copy under each name, with at most so many bytes of its value.
	read(names []string, bytes int) ([]copied, error)
	// incarnation changes when positions lose their meaning.
	incarnation() string
	// vouch returns an error if what was read does not count.
	vouch() error
}

// listable is implemented by every kind of master.
type listable interface {
	// openLister connects to a master that votes, until ctx ends. It gives up when opening ends.
	openLister(ctx, opening context.Context) (lister, error)
}

var _, _ listable = (*upstream)(nil), (*embedded)(nil)

// serverLister is the lister of a real server.
type serverLister struct {
	peer
	own scanConn
}

func (u *upstream) openLister(ctx, opening context.Context) (lister, error) {
	p, err := u.voter(opening)
	if err != nil {
		return nil, err
	}
	conn, err := dial.Open(opening, &u.addr)
	if err != nil {
		return nil, err
	}
	disconnect := func() { _ = conn.Close() }
	context.AfterFunc(ctx, disconnect)
	defer context.AfterFunc(opening, disconnect)()
	l := &serverLister{p, scanConn{Conn: dial.Conn{Conn: conn}, quorum: u.config.Name}}
	if err := l.own.enter(&u.addr, u.db, l.incarnation()); err != nil {
		return nil, err
	}
	return l, nil
}

func (l *serverLister) incarnation() string { return l.conn.facts.id.Run }

func (l *serverLister) scan(position uint64, count int, pattern []byte) ([]string, uint64, error) {
	if pattern == nil || string(pattern) == "*" {
		return l.scanWith(position, count)
	}
	names, next, err := l.scanWith(position, count, "MATCH", string(pattern))
	if err != nil {
		return nil, 0, err
	}
	hashes, end, err := l.scanWith(position, count, "TYPE", typeHash)
	if err == nil && end != next { // keys changed, so the two calls covered different ranges
		return l.scanWith(position, count)
	}
	names = append(names, hashes...)
	slices.Sort(names)
	return slices.Compact(names), next, err
}

func (l *serverLister) scanWith(position uint64, count int, options ...string) (names []string, next uint64, err error) {
	answer, err := l.own.ask(append([]string{"SCAN", strconv.FormatUint(position, 10), "COUNT", strconv.Itoa(count)}, options...))
	if err != nil {
		return nil, 0, err
	}
	if len(answer) != 2 {
		return nil, 0, dial.ErrOutOfStep
	}
	if next, err = strconv.ParseUint(answer[0].Text, 10, 64); err != nil || next > maxPosition {
		return nil, 0, fmt.Errorf("SCAN: unsupported cursor %.32q", answer[0].Text)
	}
	for _, name := range answer[1].Elements() {
		names = append(names, name.Text)
	}
	return names, next, nil
}

func (l *serverLister) types(names []string) ([]string, error) {
	if len(names) == 0 {
		return nil, nil
	}
	commands := make([][]string, len(names))
	for i, name := range names {
		commands[i] = []string{"TYPE", name}
	}
	_ = l.own.SetDeadline(time.Now().Add(dial.AnswerTimeout)) // Do reports a closed connection
	replies, err := l.own.Do(commands...)
	types := make([]string, len(replies))
	for i, r := range replies {
		switch {
		case !r.IsError():
			types[i] = r.Text
		case isKeyDenied(r.Text):
			types[i] = typeNone
		default:
			return nil, fmt.Errorf("TYPE: %s", r.Text)
		}
	}
	return types, err
}

func (l *serverLister) read(names []string, bytes int) (held []copied, err error) {
	err = l.own.copies(names, bytes, func(batch []copied) { held = append(held, batch...) })
	switch {
	case err == nil || !isKeyDenied(err.Error()):
		return held, err
	case len(names) == 1:
		return []copied{{key: names[0]}}, nil
	}
	if held, err = l.read(names[:len(names)/2], bytes); err != nil {
		return nil, err
	}
	rest, err := l.read(names[len(names)/2:], bytes)
	return append(held, rest...), err
}

// isKeyDenied reports whether the master's ACL hides a key from the proxy. SCAN returns such
// keys, but no client can use them, so they count as absent.
func isKeyDenied(text string) bool {
	return strings.Contains(text, reasonNoPermission) && strings.Contains(text, "to access")
}
