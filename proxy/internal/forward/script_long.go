package forward

import (
	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/proxy/internal/scriptkeys"
)

// A script above [scriptkeys.MaxText] is routed by its KEYS alone, although the masters can run it.
// Proxies of different releases must choose the same side, or each would grant the lock on its own.
// The analysis of such a script therefore serves only to refuse it, and to find its locks.

// analyzeLong analyzes a script that is too long for routing, unless the masters cannot run it either.
func (c *scriptCache) analyzeLong(s *script) {
	if len(s.source) > lua.MaxScript {
		return
	}
	c.analyzingLong.Lock()
	defer c.analyzingLong.Unlock()
	s.long = new(scriptkeys.AnalyzeRunnable(s.source, data.KeysOf))
	s.long.Literals = nil
	s.size += s.long.Size()
}

// analysis returns all that is known about a script. It must not decide the script's side.
func (s *script) analysis() *scriptkeys.Script {
	if s.long != nil {
		return s.long
	}
	return &s.Script
}

// checkLongScript refuses a long script that is routed to the masters and uses a non-lock key. It would
// write that key where no other command reads it.
func (c *Conn) checkLongScript(args [][]byte, n int) {
	if c.script.long == nil || c.side != data.Locks || c.err != nil {
		return
	}
	var used keySet
	c.script.long.EachKey(nil, args[3:3+n], args[3+n:], func(key []byte) { used.add(c.cfg.Redis, key) })
	if used.other != nil {
		c.side, c.err = data.Data, mixedKeys([]byte(c.firstLock(args)), used.other)
		return
	}
	if c.scriptLocks == nil {
		c.accessed = used.locks
	}
}
