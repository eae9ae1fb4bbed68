package forward

import (
	"redlock-proxy/proxy/internal/commands"
	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/proxy/internal/lockuse"
)

// noteUnprotected shows a forwarded command to the detection of unprotected locks.
func (c *Conn) noteUnprotected(args [][]byte) {
	if c.term == nil { // otherwise it is a lock that lives on the backend
		c.cfg.Redis.NoteForwarded(args, c.watched, func() (lockuse.Step, bool) { return c.stepOfScript(args) })
	}
}

// stepOfScript asks the evaluator, which knows string locks, and then reads the script's text.
func (c *Conn) stepOfScript(args [][]byte) (step lockuse.Step, known bool) {
	if c.script != nil && c.script.isLong() { // parsing it would delay a command for the data backend
		return lockuse.NoStep, true
	}
	var cmd commands.Command
	errText := c.client.Account.Rights().Env.Parse(&cmd, args, c.client.DB)
	if errText == "" {
		switch cmd.Kind {
		case commands.KindAcquire, commands.KindRenew, commands.KindRelease, commands.KindExtend:
			return lockuse.Locks, true
		}
	}
	if is(args, "eval") {
		return lockuse.StepOfScript(args[1], data.KeysOf), true
	}
	if s := c.cfg.scripts.bySHA(args[1]); s != nil && !s.onlyMarked {
		return lockuse.StepOfScript(s.text, data.KeysOf), true
	}
	return lockuse.NoStep, errText != errNoScript.Text
}
