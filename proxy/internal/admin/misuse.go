package admin

import "time"

// Some clients that take this for another Redis try again without a pause, more than
// a thousand times a second: refusals come later and later on a connection that has
// never sent a lock command.

const promptRefusals = 20 // that are answered at once

// noteData notes a command about data.
func (s *Commands) noteData(c *Client, command string) {
	c.unserved++
	s.cfg.Journal.Misused(c, "a client sent an unsupported non-lock command", "command", command)
}

// patience is how long the refusal of such a command is held back.
func (c *Client) patience() time.Duration {
	if c.Locked || c.unserved <= promptRefusals {
		return 0
	}
	return min(firstDelay<<min(c.unserved-promptRefusals-1, 10), longestDelay)
}
