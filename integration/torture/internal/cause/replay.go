package cause

import (
	"math"
	"slices"
	"strings"
	"time"

	"redlock-proxy/integration/torture/ledger"
)

const (
	companionPrefix = "redlock-proxy:{redlock}:g:"
	never           = time.Duration(math.MaxInt64)
)

// lockCopy is a string lock on one master, until a command removed it. Expiry and restarts
// leave no write, so they do not end it.
type lockCopy struct {
	token, id string
	from, to  time.Duration
}

// master is what one master stored at a key.
type master struct {
	copies  []lockCopy
	refused []string // the tokens of SET NX commands that met a copy
}

// replay derives the copies from a master's writes.
func replay(key string, writes []ledger.Write) (m master) {
	for n, w := range writes {
		command, args := w.Args[0], w.Args[1:]
		i := slices.Index(args, key)
		switch {
		case i < 0:
		case command == "SET" || strings.HasPrefix(command, "MSET"):
			m.set(args[i+1], storedID(key, args[i+1], w, writes[n+1:]), w.At)
		case command == "DEL" && !startsWith(writes[n+1:], "HSET", key, "copy"): // a freeze keeps the copy
			m.remove(w.At)
		case command == "HDEL" && args[1] == "copy":
			m.remove(w.At)
		}
	}
	return m
}

// storedID returns the grant ID that a conditional write stored, or "" if it was refused. MONITOR
// shows no results, so the next write of the script decides: see acquire.lua in package codec.
func storedID(key, token string, w ledger.Write, following []ledger.Write) string {
	if w.Args[0] == "SET" && startsWith(following, "SET", companionPrefix+key) {
		return following[0].Args[2]
	}
	// A refused batch is repeated key by key.
	if i := slices.Index(w.Args, companionPrefix+key); i >= 0 && !startsWith(following, "SET", key, token) {
		return w.Args[i+1]
	}
	return ""
}

func startsWith(writes []ledger.Write, args ...string) bool {
	return len(writes) > 0 && len(writes[0].Args) >= len(args) && slices.Equal(writes[0].Args[:len(args)], args)
}

func (m *master) set(token, id string, at time.Duration) {
	if id != "" {
		m.remove(at)
		m.copies = append(m.copies, lockCopy{token, id, at, never})
	} else if m.copyAt(at).id != "" {
		m.refused = append(m.refused, token)
	}
}

func (m *master) remove(at time.Duration) {
	if last := len(m.copies) - 1; last >= 0 {
		m.copies[last].to = min(m.copies[last].to, at)
	}
}

// copyAt returns the copy at some time, or the zero value.
func (m *master) copyAt(at time.Duration) lockCopy {
	for _, c := range m.copies {
		if c.from <= at && at < c.to {
			return c
		}
	}
	return lockCopy{}
}

// stored reports whether the master had stored a grant by some time.
func (m *master) stored(id string, by time.Duration) bool {
	return slices.ContainsFunc(m.copies, func(c lockCopy) bool { return c.id == id && c.from <= by })
}
