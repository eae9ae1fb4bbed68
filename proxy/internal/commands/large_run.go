package commands

// No limit counts the memory of a running script, or its reply before that is complete. Thousands of
// connections can each be in the middle of a run, so only one large run per CPU may go on at a time.
// More would finish no sooner. A run waits for nothing else, so this wait always ends.

// beginLargeRun waits until the machine may use much memory. That lasts until it is released.
func (m *machine) beginLargeRun() {
	if m.large == nil {
		m.large = m.env.Scripts.largeRuns
		m.large <- struct{}{}
	}
}

func (m *machine) endLargeRun() {
	if m.large != nil {
		<-m.large
		m.large = nil
	}
}

// RanLarge reports whether a run of the command's script has used much memory, so that
// [Command.Reply] may build a large reply.
func (c *Command) RanLarge() bool { return c.isScript && c.plan.ranLarge }
