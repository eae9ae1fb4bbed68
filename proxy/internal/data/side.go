package data

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/glob"
	"redlock-proxy/internal/keyname"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/resp"
)

// Side is where a command belongs.
type Side uint8

const (
	Own    Side = iota // it is about the client's connection or the proxy
	Locks              // it is about locks
	Data               // it is about something else
	Server             // the same, but the proxy can answer it, too: clients ask whom they are connected to
	Both               // it is about scripts, which both have
)

// SideOf tells it by the keys of a command, or by the channel of a message. Without any a
// command is about data. mixed is the error for one whose keys are not all on one side.
func (r *Redis) SideOf(args [][]byte) (side Side, mixed string) {
	var buf [16]byte
	switch string(resp.Fold(buf[:], args[0])) {
	case "sync", "psync": // the reply is a stream that is not RESP
		return Own, "ERR redlock-proxy does not relay replication; connect backups and replicas to the data backend itself"
	case "redlock":
		switch key, ok := descriptor.FirstKey(args); {
		case !ok || len(args) == 3: // no key, or too few arguments
			return Own, ""
		case matchesAny(r.cfg.DataKeys, key):
			return Own, fmt.Sprintf("ERR redlock-proxy: %.64q does not match --lock-keys: --data-keys excludes it", key)
		case !r.IsLock(key): // SET would take it once more, and DEL not release it
			return Own, fmt.Sprintf("ERR redlock-proxy: %.64q does not match --lock-keys", key)
		}
		return Locks, ""
	case "info":
		if len(args) == 2 && (strings.EqualFold(string(args[1]), "redlock") || strings.EqualFold(string(args[1]), "proxies")) {
			return Own, ""
		}
	case "script":
		if len(args) > 1 {
			switch string(resp.Fold(buf[:], args[1])) {
			case "load", "exists", "flush":
				return Both, ""
			}
		}
		return Data, ""
	case "publish":
		if len(args) > 1 && r.IsLock(args[1]) {
			return Locks, ""
		}
		return Data, ""
	}
	switch d := descriptor.Named(args[0]); {
	case d.Does(descriptor.Script):
		return r.sideOfScript(args, d.Keys.CountedIn(args))
	case d.Route == descriptor.Proxy:
		return Own, ""
	case d.Route == descriptor.Server:
		return Server, ""
	}
	return r.sideOfKeys(args)
}

// sideOfScript goes by a script's declared keys or, if it has none, by its arguments.
func (r *Redis) sideOfScript(args, declared [][]byte) (side Side, mixed string) {
	names := declared
	if names == nil {
		names = args[min(descriptor.FirstCounted, len(args)):]
	}
	switch {
	case !slices.ContainsFunc(names, r.IsLock):
		return Data, ""
	case len(declared) > 1:
		return r.sideOfKeys(args)
	}
	return Locks, ""
}

// KeyOf is the first key of a command, or the command's name.
func (r *Redis) KeyOf(args [][]byte) (first []byte) {
	if key, ok := r.FirstKey(args); ok {
		return key
	}
	return args[0]
}

// FirstKey returns the first key of a command, if it has one.
func (r *Redis) FirstKey(args [][]byte) (first []byte, ok bool) {
	r.eachKey(args, func(key []byte) bool {
		first, ok = key, true
		return false
	})
	return first, ok
}

func (r *Redis) sideOfKeys(args [][]byte) (side Side, mixed string) {
	var lock, other []byte
	r.eachKey(args, func(key []byte) bool {
		if r.IsLock(key) {
			lock = key
		} else {
			other = key
		}
		return lock == nil || other == nil
	})
	switch {
	case lock != nil && other != nil:
		return Data, Mixed(lock, other)
	case lock != nil:
		return Locks, ""
	}
	return Data, ""
}

// LocksOf are the locks that a command is about, without what libraries keep beside them. A
// script without keys may have them among its arguments.
func (r *Redis) LocksOf(args [][]byte) (locks []string) {
	add := func(key []byte) bool {
		if r.isLockItself(key) {
			locks = append(locks, string(key))
		}
		return true
	}
	if r.eachKey(args, add); locks == nil {
		for _, arg := range args[1:] {
			add(arg)
		}
	}
	return locks
}

// Mixed is the error for what is about a lock and another key.
func Mixed(lock, other []byte) string {
	return fmt.Sprintf("ERR redlock-proxy: by --lock-keys %.64q is a lock and %.64q is not: they are on different servers, so no command, script or transaction can use both", lock, other)
}

// eachKey calls visit with the keys of a command, until that returns false.
func (r *Redis) eachKey(args [][]byte, visit func(key []byte) bool) {
	if d := descriptor.For(args); d.HasKeys() {
		d.KeysIn(args)(func(key []byte, _ descriptor.Effect) bool { return visit(key) })
		return
	}
	if c := r.find(args); c != nil {
		for i := range c.Keys {
			if !c.Keys[i].each(args, visit) {
				return
			}
		}
	}
}

// LockKeys returns the patterns of the lock keys. The caller must not modify them.
func (r *Redis) LockKeys() []string { return r.cfg.LockKeys }

// DataKeys returns the patterns that override [Redis.LockKeys]. The caller must not modify them.
func (r *Redis) DataKeys() []string { return r.cfg.DataKeys }

// IsLock reports whether a key or a channel belongs to a lock: by its name, by that in its
// hash tag, or because a library keeps it beside a lock. [Config.DataKeys] overrides all three.
func (r *Redis) IsLock(key []byte) bool {
	return (matchesAny(r.cfg.LockKeys, key) || r.accompaniesLock(key)) && !matchesAny(r.cfg.DataKeys, key) && !keyname.IsReceipt(key)
}

func (r *Redis) accompaniesLock(key []byte) bool {
	if bytes.IndexByte(key, '{') >= 0 && r.matches(keyspace.Group(key)) {
		return true
	}
	for i := range companions {
		c := &companions[i]
		if n := len(c.prefix); len(key) >= n && key[0] == c.prefix[0] && string(key[:n]) == c.prefix {
			return r.matches(append([]byte(c.lock), key[n:]...))
		}
	}
	return false
}

// Matcher returns [Redis.IsLock] for a proxy whose only lock pattern is the given one.
func Matcher(pattern string) func(key []byte) bool {
	return withPatterns([]string{pattern}, nil).IsLock
}

// isLockItself reports whether a key is no companion, if it belongs to a lock.
func (r *Redis) isLockItself(key []byte) bool {
	for _, c := range companions {
		if bytes.HasPrefix(key, []byte(c.prefix)) && c.prefix != mutexTokens {
			return false
		}
	}
	return r.IsLock(key)
}

// mutexTokens is a counter that must not restart, so a migration carries it like a lock.
const mutexTokens = "@simple-redis-mutex:fencing-tokens"

// companions are what libraries keep beside their locks: how it begins, and how the name of
// the lock does that has the same end. Without them a lock could be taken but not released.
var companions = []struct{ prefix, lock string }{
	{"lock-signal:", "lock:"}, // python-redis-lock
	{"redisson_lock__channel:", ""},
	{"redisson_lock_queue:", ""},
	{"redisson_lock_timeout:", ""},
	{"redisson_rwlock:", ""},
	{"redisson_unlock_latch:", ""},
	{"@simple-redis-mutex:locks-releases", "@simple-redis-mutex:lock-"},
	{mutexTokens, "@simple-redis-mutex:lock-"},
}

// matches reports whether a name is that of a lock. An excluded lock takes its companions along.
func (r *Redis) matches(name []byte) bool {
	return matchesAny(r.cfg.LockKeys, name) && !matchesAny(r.cfg.DataKeys, name)
}

func matchesAny(patterns []string, key []byte) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return glob.Match(pattern, key) })
}
