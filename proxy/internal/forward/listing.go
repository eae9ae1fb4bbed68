package forward

import (
	"slices"
	"strconv"
	"strings"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/proxy/internal/scriptkeys"
	"redlock-proxy/redlock/membership"
	"redlock-proxy/resp"
)

// SCAN walks the masters first, and then the data backend, whose cursors pass unchanged.

// lockCursor is the highest bit of a cursor on the masters. JavaScript clients need cursors
// below 2^53.
const lockCursor = 1 << 52

// listsLocks reports whether a command is KEYS, or a SCAN that has not passed the masters.
func listsLocks(args [][]byte) bool {
	if len(args) < 2 || !is(args, "scan") {
		return len(args) == 2 && is(args, "keys")
	}
	cursor, err := strconv.ParseUint(string(args[1]), 10, 64)
	return err == nil && (cursor == 0 || cursor/lockCursor == 1)
}

// patternPrefix returns what all keys that KEYS or SCAN asks for begin with.
func patternPrefix(args [][]byte) (prefix string) {
	if is(args, "keys") {
		return literalPrefix(string(args[1]))
	}
	for i := 2; i+1 < len(args); i += 2 {
		if is(args[i:], "match") {
			prefix = literalPrefix(string(args[i+1]))
		}
	}
	return prefix
}

func literalPrefix(pattern string) string { return pattern[:strings.IndexAny(pattern+"*", `*?[\`)] }

// overlapsLocks reports whether a key with this prefix can match --lock-keys by its name.
func (c *Conn) overlapsLocks(prefix string) bool {
	return c.onlyLocks(prefix) || mayMatchPrefix(c.cfg.Redis.LockKeys(), prefix)
}

// mayMatchPrefix reports whether one of the patterns can match a key with this prefix.
func mayMatchPrefix(patterns []string, prefix string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		literal := literalPrefix(pattern)
		return strings.HasPrefix(prefix, literal) || strings.HasPrefix(literal, prefix)
	})
}

// onlyLocks reports whether every key with this prefix is a lock key, unless --data-keys excludes it.
func (c *Conn) onlyLocks(prefix string) bool {
	return c.cfg.Redis.IsLock([]byte(prefix)) && c.cfg.Redis.IsLock([]byte(prefix+scriptkeys.Unknown)) && !c.cfg.Redis.IsPending([]byte(prefix))
}

// listing says which sides KEYS or SCAN reads.
type listing struct {
	masters, backend bool
	optional         bool // the pattern is for non-lock keys, so it must work without a quorum
}

func (c *Conn) planListing(args [][]byte) listing {
	term, prefix := c.cfg.Moves.Present(), patternPrefix(args)
	if c.client.DB >= membership.MaxDatabases || term != nil && term.Place() == membership.OnData {
		return listing{backend: true}
	}
	optional, quorum := !c.overlapsLocks(prefix), term != nil && !c.cfg.Moves.IsOver(term)
	// The backend is skipped only if the locks are known to be on the masters, and the pattern matches
	// nothing else. --data-keys could exempt keys that have a lock's prefix.
	locksOnMasters := quorum && term.Place() == membership.OnMasters
	skipsBackend := locksOnMasters && c.onlyLocks(prefix) && len(c.cfg.Redis.DataKeys()) == 0
	return listing{
		masters:  quorum || !optional,
		backend:  !skipsBackend,
		optional: optional,
	}
}

func (c *Conn) serveListing(slot *pipeline.Slot, args [][]byte) {
	keys, next, err := c.listMasters(args)
	if err != nil && !c.listing.optional {
		slot.Reject(err)
		return
	}
	s := &splicer{Receiver: slot}
	for _, key := range keys {
		if c.cfg.Redis.IsLock([]byte(key.Text)) { // clients cannot reach other keys on the masters
			s.extra, s.positions = resp.AppendBulkString(s.extra, key.Text), append(s.positions, len(s.positions))
		}
	}
	var head []byte
	if is(args, "scan") {
		head = resp.AppendBulkString(resp.AppendArray(nil, 2), strconv.FormatUint(next, 10))
		s.preamble, args = 3, withCursor(args, 0)
	}
	if next == 0 && c.listing.backend {
		c.sendListing(slot, encode(args), args, s)
	} else {
		slot.Reveal(append(resp.AppendArray(head, len(s.positions)), s.extra...))
	}
}

// listMasters runs KEYS or one SCAN on the masters. next is 0 after the last page.
func (c *Conn) listMasters(args [][]byte) (keys []dial.Reply, next uint64, err *fault.Error) {
	if !c.listing.masters {
		return nil, 0, nil
	}
	scan := is(args, "scan")
	if scan {
		cursor, _ := strconv.ParseUint(string(args[1]), 10, 64)
		args = withCursor(args, cursor&^lockCursor)
	}
	var cause fault.Cause
	_, _, list := c.cfg.Admin.Serve(c.client, args, nil, &cause)
	reply, _ := dial.Cut(string(list(c.cfg.Context, nil)))
	elements := reply.Elements()
	switch {
	case reply.IsError():
		return nil, 0, fault.New(cause, reply.Text)
	case !scan:
		return elements, 0, nil
	case elements[0].Text != "0":
		next = uint64(elements[0].Int()) | lockCursor
	}
	return elements[1].Elements(), next, nil
}

func withCursor(args [][]byte, cursor uint64) [][]byte {
	args = slices.Clone(args)
	args[1] = strconv.AppendUint(nil, cursor, 10)
	return args
}
