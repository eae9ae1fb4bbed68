package keystore

import (
	"redlock-proxy/internal/invariant"
	"redlock-proxy/redlock/register"
)

// assertDecision checks the decision to adopt or to void a grant.
func (g *group) assertDecision(c invariant.Checker, grant *register.Grant, held bool) {
	c.Assert(g.view.Unified, "only record format 4 adopts locks")
	c.Assert(!g.noted(grant), "a grant is decided once")
	if held {
		c.Assert(!grant.Placeholder, "a placeholder is never adopted")
		c.Assert(grant.Held || grant.Presumed, "an adopted grant has a quorum, or a presumed one")
	} else {
		c.Assert(!grant.Held || grant.Placeholder, "a grant with a quorum is never voided")
	}
}
