package exec

import "redlock-proxy/resp/commands"

// Creates reports what a parsed command does if its keys are absent: whether it may create one, and
// whether that is all that it can do. A reentrant acquire or an INCR can also change an existing key.
func Creates(cmd *commands.Command) (may, only bool) {
	class := classOf(cmd)
	return class != createsNothing, class == onlyCreates
}
