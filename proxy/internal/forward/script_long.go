package forward

import (
	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/proxy/internal/scriptkeys"
)

// A script above [scriptkeys.MaxText] is routed by its KEYS alone, although the masters can run it.
// Proxies of different releases must choose the same side, or each would grant the lock on its own.
// The analysis of such a script therefore serves only to refuse it, and to find its locks.

// isLong reports whether a script is too long for routing, but not for the masters.
func (s *script) isLong() bool {
	return len(s.source) > scriptkeys.MaxText && len(s.source) <= lua.MaxScript
}

// analysisOf returns all that is known about a script. It must not decide the script's side.
// A long script is analyzed only now, because that takes tens of milliseconds, and calls that go
// to the data backend do not need it.
func (c *scriptCache) analysisOf(s *script) *scriptkeys.Script {
	if !s.isLong() {
		return &s.Script
	}
	if known := c.long.get([]byte(s.sha)); known != nil {
		return &known.Script
	}
	c.analyzingLong.Lock()
	defer c.analyzingLong.Unlock()
	if known := c.long.get([]byte(s.sha)); known != nil { // another connection was first
		return &known.Script
	}
	analyzed := &script{Script: scriptkeys.AnalyzeRunnable(s.source, data.KeysOf)}
	analyzed.Literals = nil
	analyzed.size = scriptOverhead + len(s.source) + analyzed.Size()
	c.long.put(s.sha, analyzed)
	return &analyzed.Script
}

// checkLongScript refuses a long script that is routed to the masters and uses a non-lock key. It would
// write that key where no other command reads it.
func (c *Conn) checkLongScript(args [][]byte, n int) {
	if !c.script.isLong() || c.side != data.Locks || c.err != nil {
		return
	}
	var used keySet
	c.cfg.scripts.analysisOf(c.script).EachKey(nil, args[3:3+n], args[3+n:], func(key []byte) { used.add(c.cfg.Redis, key) })
	if used.other != nil {
		c.side, c.err = data.Data, mixedKeys([]byte(c.firstLock(args)), used.other)
		return
	}
	if c.scriptLocks == nil {
		c.accessed = used.locks
	}
}
