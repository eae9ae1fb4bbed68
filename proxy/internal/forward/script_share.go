package forward

import (
	"redlock-proxy/internal/descriptor"
	"redlock-proxy/proxy/data"
)

// EVAL leaves its script in the cache of one side. The other side gets it when a client first
// needs it there, because Redis never evicts a script that SCRIPT LOAD has given it.

const bothSides uint32 = 1<<data.Locks | 1<<data.Data

// noteScriptCall notes the side of an EVAL, and prepares that of an EVALSHA.
func (c *Conn) noteScriptCall(args [][]byte) {
	s, side := c.script, uint32(1)<<c.side
	cached := s.cachedOn.Load()&side != 0
	if !cached && does(args, descriptor.ScriptText) {
		s.cachedOn.Or(side)
		cached = true
	}
	if !cached || c.migrating { // during a migration it may run on either side
		c.shareScript(s)
	}
}

// shareScript loads a script that EVAL has left on only one side. s may be nil.
func (c *Conn) shareScript(s *script) {
	if s == nil || s.text == nil {
		return
	}
	if sides := s.cachedOn.Load(); sides == 0 || sides == bothSides {
		return
	}
	c.cfg.Admin.Run(c.client, [][]byte{[]byte("script"), []byte("load"), s.text}, nil)
	if c.cfg.Redis.TimedOut() {
		return
	}
	if conn, err := c.controlConn(); err == nil {
		_, _ = conn.Ask([]string{"SCRIPT", "LOAD", string(s.text)}) // on failure the client gets NOSCRIPT
		s.cachedOn.Store(bothSides)
	}
}

// shareLater records that only the proxy has confirmed a script, so the data backend gets it before its
// next use there. s may be nil.
func (s *script) shareLater() {
	if s != nil {
		s.cachedOn.Store(1 << data.Locks)
	}
}

// forgetSides follows SCRIPT FLUSH.
func (m *scriptMap) forgetSides() {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, s := range m.scripts {
		s.cachedOn.Store(0)
	}
}
