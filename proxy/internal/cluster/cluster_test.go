package cluster

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"redlock-proxy/proxy/internal/discovery"
)

const (
	late = 2
	down = 100
)

// proxy describes a healthy proxy, or one with the named states.
func proxy(host string, states ...string) discovery.Peer {
	var p discovery.Peer
	has := func(state string) bool { return strings.Contains(fmt.Sprint(states), state) }
	p.Cluster, p.Serves, p.Draining, p.Starting = host+":1", discovery.Locks|discovery.Data, has("draining"), has("starting")
	p.Seq, p.Unconfirmed = joinTime, has("unconfirmed")
	switch {
	case has("joining"):
		p.Seq = 0
	case has("late"):
		p.Silent = late
	case has("down"):
		p.Silent = down
	case has("no quorum"):
		p.Serves = discovery.Data
	case has("other cluster"):
		p.ClusterName = "other"
	case has("no port"):
		p.Cluster = ""
	}
	return p
}

func nodeOf(all ...discovery.Peer) *Node {
	n := NewNode(slog.New(slog.DiscardHandler))
	update(n, all...)
	return n
}

// update shows a node the proxies, of which it is the first.
func update(n *Node, all ...discovery.Peer) {
	n.Update(nil, &discovery.View{Self: all[0].Heartbeat, Peers: all[1:]})
}

func TestListedProxies(t *testing.T) {
	for name, test := range map[string]struct {
		all  []discovery.Peer
		want string
	}{
		"ordered by address":       {[]discovery.Peer{proxy("b"), proxy("c", "late"), proxy("a")}, "[a:1 b:1 c:1]"},
		"peers that are left out":  {[]discovery.Peer{proxy("a"), proxy("b", "down"), proxy("c", "draining"), proxy("d", "starting"), proxy("e", "no quorum")}, "[a:1]"},
		"strangers":                {[]discovery.Peer{proxy("a"), proxy("b", "other cluster"), proxy("c", "no port")}, "[a:1]"},
		"draining":                 {[]discovery.Peer{proxy("a", "draining"), proxy("b")}, "[b:1]"},
		"all draining":             {[]discovery.Peer{proxy("a", "draining"), proxy("b", "draining")}, "[a:1 b:1]"},
		"without a quorum":         {[]discovery.Peer{proxy("a", "no quorum"), proxy("b")}, "[b:1]"},
		"a shared outage":          {[]discovery.Peer{proxy("a", "no quorum"), proxy("b", "no quorum")}, "[a:1 b:1]"},
		"a peer that may be dead":  {[]discovery.Peer{proxy("a", "no quorum"), proxy("b", "unconfirmed")}, "[a:1 b:1]"},
		"two survivors":            {[]discovery.Peer{proxy("a", "no quorum"), proxy("b", "unconfirmed"), proxy("c", "no quorum")}, "[a:1 b:1 c:1]"},
		"one peer has answered":    {[]discovery.Peer{proxy("a", "no quorum"), proxy("b", "unconfirmed"), proxy("c")}, "[b:1 c:1]"},
		"draining while cut off":   {[]discovery.Peer{proxy("a", "draining", "no quorum"), proxy("b", "unconfirmed")}, "[b:1]"},
		"the last process counts":  {[]discovery.Peer{proxy("a"), proxy("b", "starting"), proxy("b", "late")}, "[a:1]"},
		"one address, shared by 2": {[]discovery.Peer{proxy("a"), proxy("a")}, "[a:1]"},
	} {
		if got := fmt.Sprint(nodeOf(test.all...).Map().addresses()); got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}

func TestRedirects(t *testing.T) {
	// Of two proxies, the first has the key "b" (slot 3300), and the second "a" (15495) and "d" (11298).
	type step struct {
		key  string
		at   Position
		want string
	}
	const movedA, movedB, movedD = "MOVED 15495 b:1", "MOVED 3300 b:1", "MOVED 11298 b:1"
	for name, test := range map[string]struct {
		self, peer discovery.Peer
		steps      []step
	}{
		"one slot per map":               {proxy("a"), proxy("b"), []step{{"b", Alone, ""}, {"a", Alone, movedA}, {"d", Alone, ""}}},
		"only a command that is alone":   {proxy("a"), proxy("b"), []step{{"a", InPipeline, ""}, {"a", InTransaction, ""}, {"a", Alone, movedA}}},
		"no command overtakes":           {proxy("a"), proxy("b"), []step{{"a", Alone, movedA}, {"{a}x", InPipeline, movedA}, {"a", InTransaction, movedA}}},
		"not while a proxy joins":        {proxy("a", "joining"), proxy("b"), []step{{"a", Alone, ""}}},
		"not to a late peer":             {proxy("a"), proxy("b", "late"), []step{{"a", Alone, ""}}},
		"every slot while draining":      {proxy("a", "draining"), proxy("b"), []step{{"a", InPipeline, ""}, {"b", Alone, movedB}, {"d", InPipeline, ""}, {"d", Alone, movedD}, {"b", InPipeline, movedB}}},
		"eagerly without a quorum":       {proxy("a", "no quorum"), proxy("b", "late"), []step{{"a", InTransaction, ""}, {"a", InPipeline, movedA}, {"b", Alone, movedB}}},
		"not to a peer that may be dead": {proxy("a", "no quorum"), proxy("b", "late", "unconfirmed"), []step{{"a", InPipeline, ""}, {"a", Alone, ""}, {"b", Alone, ""}}},
		"never a WATCH while draining":   {proxy("a", "draining"), proxy("b"), []step{{"a", AtWatch, ""}, {"a", Alone, movedA}, {"a", AtWatch, ""}, {"a", AfterWatch, ""}}},
		"a WATCH without a quorum":       {proxy("a", "no quorum"), proxy("b"), []step{{"a", AfterWatch, ""}, {"a", AtWatch, movedA}}},
		"IPv6 without brackets":          {proxy("[::1]"), proxy("[::2]"), []step{{"a", Alone, "MOVED 15495 ::2:1"}}},
	} {
		n, r := nodeOf(test.self, test.peer), new(Redirector)
		for i, s := range test.steps {
			if got := r.Moved(n, []byte(s.key), s.at); got != s.want {
				t.Errorf("%s, step %d: got %q, want %q", name, i, got, s.want)
			}
		}
	}
}

// redis-py learns only the proxy that a MOVED names, and needs one that outlives those it knows.
func TestEachOtherProxyIsNamedOnce(t *testing.T) {
	n, r := nodeOf(proxy("a"), proxy("b"), proxy("c")), new(Redirector)
	for _, step := range [][2]string{{"a", "MOVED 15495 c:1"}, {"d", ""}, {"c", "MOVED 7365 b:1"}, {"g", ""}} {
		if got := r.Moved(n, []byte(step[0]), Alone); got != step[1] {
			t.Errorf("%s in slot %d: got %q, want %q", step[0], Slot([]byte(step[0])), got, step[1])
		}
	}
}

func TestOnlyANewListRedirectsAgain(t *testing.T) {
	n, r := NewNode(slog.New(slog.DiscardHandler)), new(Redirector)
	expect := func(key, want string) {
		t.Helper()
		if got := r.Moved(n, []byte(key), Alone); got != want {
			t.Errorf("%s: got %q, want %q", key, got, want)
		}
	}
	expect("a", "") // keys are served before the peers are known
	update(n, proxy("a"), proxy("b"))
	expect("a", "MOVED 15495 b:1")
	update(n, proxy("a"), proxy("b", "late"))
	update(n, proxy("a"), proxy("b"))
	expect("d", "")
	update(n, proxy("a"), proxy("b"), proxy("c"))
	expect("d", "") // c is new
	later := proxy("a")
	later.Seq += newFor
	update(n, later, proxy("b"), proxy("c"))
	expect("d", "MOVED 11298 c:1")
}
