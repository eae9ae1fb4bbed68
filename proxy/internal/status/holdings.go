package status

import "redlock-proxy/internal/grants"

// noteHeld tells a client that tracks its locks about an acquire or an extend.
func (j *Journal) noteHeld(c *Command, lock grants.Lock) {
	if holder, ok := c.Client.(grants.Holder); ok {
		holder.Holdings().Granted(j.grants, lock)
	}
}

// noteReleased tells a client that tracks its locks about a release.
func noteReleased(c *Command, lock grants.Lock) {
	if holder, ok := c.Client.(grants.Holder); ok {
		holder.Holdings().Released(lock, c.Read)
	}
}
