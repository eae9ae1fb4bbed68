package masters

import (
	"context"
	_ "embed"
	"slices"
	"strings"

	"redlock-proxy/internal/finding"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/membership"
)

//go:embed rights.lua
var rightsScript string

// checkRights finds missing permissions before a recovery needs them. Connections to other
// databases than 0 only wait for the optional commands that they were denied.
func (u *upstream) checkRights(conn *masterConn) {
	if u.db != 0 && len(u.snapshot().lacking) == 0 {
		return
	}
	command := conn.client.B().Arbitrary("EVAL", rightsScript, "0", membership.RecordKey(u.config.Name), "redlock-proxy:probe").Build()
	missing, err := conn.client.Do(context.Background(), command).AsStrSlice()
	switch {
	case err != nil && strings.HasPrefix(err.Error(), "NOPERM"):
		missing = []string{"EVAL"}
	case err != nil:
		return // the next inspection retries
	default:
		u.updateOptional(conn, missing)
	}
	for _, optional := range optionalCommands() {
		missing = without(missing, commandName(optional))
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, name := range append(measuringCommands(), objectEncoding) {
		conn.facts.setLacking(name, slices.Contains(missing, name))
		missing = without(missing, name)
	}
	conn.facts.denied = missing
}

// rightsFinding lists the permissions that masters deny.
func rightsFinding(masters []*upstream) health.Finding {
	var denials, denied []string
	for _, u := range masters {
		if state := u.snapshot(); state.conn != nil && len(state.denied) > 0 {
			denials, denied = append(denials, u.Name()+" denies "+strings.Join(state.denied, ", ")), append(denied, state.denied...)
		}
	}
	if len(denials) == 0 {
		return health.Finding{}
	}
	return health.Finding{
		Name: finding.Permissions, Severity: health.Warning,
		Problem: "Required permissions are missing: " + strings.Join(denials, "; ") + ".",
		Detail:  weakenedGuarantees(denied),
		Action:  "Grant the permissions in docs/deployment.md.",
	}
}
