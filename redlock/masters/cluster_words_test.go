package masters

import (
	"net"
	"strconv"
	"strings"
	"testing"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/abstain"
)

// TestAnswersOfAClusterAreFailedVotes: a node without slots says CLUSTERDOWN,
// one that sent them elsewhere MOVED or ASK. They are no votes, they are counted
// by that name, and the connection is verified anew (pitfall 9).
func TestAnswersOfAClusterAreFailedVotes(t *testing.T) {
	node, _ := startClusterNode(t)
	other, bus := startClusterNode(t)
	set := &redlock.Call{Table: &redlock.Swap{Key: []byte("k"), Absent: redlock.Leaf{Effect: redlock.Set, Value: []byte("v"), TTL: 9000}}}
	release := &redlock.Call{Table: &redlock.Swap{Key: []byte("k"), HasToken: true, Token: []byte("v"), Mine: redlock.Leaf{Effect: redlock.Delete}}}
	check := func(want string) {
		t.Helper()
		c := clientOf(t, node)
		d := dialectOf(t, c)
		for _, call := range []*redlock.Call{set, release} {
			a := exchange(t, c, d, call)
			if a.Status != redlock.Failed || a.Votes || label(&a) != want || a.ReasonKind != abstain.Changed {
				t.Errorf("got %+v, counted as %q, want %s", a, label(&a), want)
			}
		}
	}
	check("CLUSTERDOWN")

	host, port, _ := net.SplitHostPort(other.Addr)
	node.Must("CLUSTER MEET " + host + " " + port + " " + bus)
	name := func(s *realredis.Server) string {
		id, err := do(t, clientOf(t, s), "CLUSTER", "MYID").ToString()
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	other.Must("CLUSTER ADDSLOTSRANGE 0 16383")
	for _, s := range []*realredis.Server{node, other} {
		c := clientOf(t, s)
		realredis.Await(t, "the node believes in the cluster", func() bool {
			info, _ := do(t, c, "CLUSTER", "INFO").ToString()
			return strings.Contains(info, "cluster_state:ok")
		})
	}
	check("MOVED")

	slot, err := do(t, clientOf(t, node), "CLUSTER", "KEYSLOT", "k").AsInt64()
	if err != nil {
		t.Fatal(err)
	}
	at := strconv.FormatInt(slot, 10)
	other.Must("CLUSTER SETSLOT " + at + " MIGRATING " + name(node))
	node = other
	check("ASK")
}

// startClusterNode also returns the port at which other nodes meet it.
func startClusterNode(t *testing.T) (s *realredis.Server, bus string) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0") // the default, port + 10000, may not exist
	if err != nil {
		t.Fatal(err)
	}
	_, bus, _ = net.SplitHostPort(ln.Addr().String())
	ln.Close()
	return realredis.Run(t, "--cluster-enabled", "yes", "--cluster-port", bus), bus
}
