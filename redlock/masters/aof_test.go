package masters

import (
	"strings"
	"testing"

	"redlock-proxy/internal/testenv/realredis"
)

func TestSettingsChangeReportsButNotAdmission(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 1, "--appendonly", "yes")
	c := openCluster(t, servers...)
	awaitVoters(t, c, "1", "")
	u := c.databases[0].reconciler.ups[0]
	for _, setting := range []string{"appendfsync always", "no-appendfsync-on-rewrite yes"} {
		servers[0].Must("CONFIG SET " + setting)
		realredis.Await(t, "a report of "+setting, func() bool { return u.snapshot().durable == strings.HasSuffix(setting, "always") })
		if u.view().Durable {
			t.Errorf("%s: got a master that may be readmitted from disk", setting)
		}
	}
}
