package masters

import (
	"context"
	_ "embed"
	"strings"

	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/membership"
)

//go:embed rights.lua
var rightsScript string

// checkRights finds missing permissions before a recovery needs them.
func (u *upstream) checkRights(conn *masterConn) {
	if u.db != 0 {
		return
	}
	command := conn.client.B().Arbitrary("EVAL", rightsScript, "0", membership.RecordKey(u.config.Name), "redlock-proxy:probe").Build()
	missing, err := conn.client.Do(context.Background(), command).AsStrSlice()
	switch {
	case err != nil && strings.HasPrefix(err.Error(), "NOPERM"):
		missing = []string{"EVAL"}
	case err != nil:
		return // the next inspection retries
	}
	denied := strings.Join(missing, ", ")
	u.mu.Lock()
	changed := conn.facts.denied != denied
	conn.facts.denied = denied
	u.mu.Unlock()
	if changed && denied != "" {
		u.log.Warn("the master denies required permissions; see the ACL in docs/deployment.md", "master", u.Name(), "denied", denied)
	}
}

// withRightsWarning adds the permissions that masters deny to a summary.
func withRightsWarning(h health.Summary, masters []*upstream) health.Summary {
	var denials []string
	for _, u := range masters {
		if state := u.snapshot(); state.conn != nil && state.denied != "" {
			denials = append(denials, u.Name()+" denies "+state.denied)
		}
	}
	if len(denials) == 0 {
		return h
	}
	return withWarning(h, "Required permissions are missing: "+strings.Join(denials, "; ")+".", "Grant the permissions in docs/deployment.md.")
}
