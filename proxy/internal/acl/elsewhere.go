package acl

import (
	"slices"
	"strings"
)

// Foreign is a command that another server runs for the user, as that server's COMMAND
// describes it.
type Foreign struct {
	Name       string          // like "get" or "xgroup|create"
	Categories map[string]bool // like "@read"
	Write      bool
	Keys       [][]byte
	// Hidden says that it may touch more keys than it names, as scripts do.
	Hidden bool
	// Runs are the commands that it may run, as scripts do.
	Runs []*Foreign
}

// DeniesForeign says what in such a command the user may not do. It is for who has the
// same rights there as here, and reaches what they name only.
func (r *Rights) DeniesForeign(c *Foreign) Denial {
	if !r.mayRunForeign(c) || c.Hidden && !r.allKeys || len(c.Runs) > 0 && r.databases != nil { // a script can SELECT
		return DeniedCommand
	}
	if slices.ContainsFunc(c.Runs, func(run *Foreign) bool { return !r.mayRunForeign(run) }) {
		return DeniedCommand
	}
	if slices.ContainsFunc(c.Keys, func(key []byte) bool { return !r.mayTouch(key, true, c.Write) }) {
		return DeniedKey
	}
	return Allowed
}

// mayRunForeign goes through the rules from left to right. Servers before 7.0 do not tell of
// subcommands: who may not run one of them may run none.
func (r *Rights) mayRunForeign(c *Foreign) (may bool) {
	container, _, _ := strings.Cut(c.Name, "|")
	for _, rule := range r.rules {
		what := rule[1:]
		whole, _, _ := strings.Cut(what, "|")
		if what == "@all" || what == c.Name || what == container || c.Categories[what] || rule[0] == '-' && whole == c.Name {
			may = rule[0] == '+'
		}
	}
	return may
}

// Unlimited reports whether the user may do everything on any server.
func (r *Rights) Unlimited() bool {
	return r.All() && len(r.rules) == 1 && r.rules[0] == "+@all"
}
