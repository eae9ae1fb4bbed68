package masters

import (
	"slices"
	"testing"

	"redlock-proxy/internal/testenv/realredis"
)

func TestOKToStopNoticesAStoppedProxy(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	survivor, other := openCluster(t, servers...), openCluster(t, servers...)
	awaitOKToStop(t, survivor)
	awaitOKToStop(t, other)
	v := survivor.databases[0].verifier
	r := v.reconciler.roster()
	own := []string{r.peers[0].conn.facts.clientID}
	other.Close()
	realredis.Await(t, "only the survivor is connected", func() bool {
		active, err := v.activeProxies(t.Context(), r, nil)
		return err == nil && slices.Equal(active, own)
	})
	stop := survivor.OKToStop()
	if _, n := v.read(t.Context(), r); stop.OK && !slices.Equal(n.Proxies, own) {
		t.Errorf("got OK from a comparison with the proxies %v, want a no or only %v", n.Proxies, own)
	}
}

func TestOKToStopWorksWithoutClientList(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	for _, s := range servers {
		s.Must("ACL SETUSER default -client|list")
	}
	for _, c := range []*Cluster{openCluster(t, servers...), openCluster(t, servers...)} {
		awaitOKToStop(t, c)
	}
}
