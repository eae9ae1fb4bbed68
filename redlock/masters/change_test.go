package masters

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/membership"
)

// quorumOf is a quorum of the first n servers, and two proxies that know all.
func quorumOf(t *testing.T, n int, servers []*realredis.Server) (c, other *Cluster) {
	t.Helper()
	first := openCluster(t, servers[:n]...)
	awaitVoters(t, first, "123456789"[:n], "")
	first.Close()
	c, other = openCluster(t, servers...), openCluster(t, servers...)
	awaitVoters(t, c, "123456789"[:n], "")
	awaitVoters(t, other, "123456789"[:n], "")
	awaitConnections(t, c)
	awaitConnections(t, other)
	return c, other
}

// awaitConnections waits until c is connected to all servers, including those that are not members.
func awaitConnections(t *testing.T, c *Cluster) {
	t.Helper()
	for _, u := range c.databases[0].reconciler.ups {
		realredis.Await(t, "a connection to "+u.Name(), u.Connected)
	}
}

func mustChange(t *testing.T, c *Cluster, change SetChange) {
	t.Helper()
	lines, err := c.Change(context.Background(), change)
	if err != nil {
		t.Fatalf("%+v: %v; %q", change, err, lines)
	}
	t.Log(lines)
}

// mustBeHeld checks that the locks of hold are held and can be extended.
func mustBeHeld(t *testing.T, c *Cluster, n int) {
	t.Helper()
	for i := range n {
		key, token := fmt.Sprint("lock-", i), fmt.Sprint("token-", i)
		if out := decideOn(t, c, lockSwap(key, "rival")); out.Err != nil || out.Applied {
			t.Fatalf("acquire of a held lock: %+v", out)
		}
		extend := redlock.Swap{Key: []byte(key), Token: []byte(token), HasToken: true, Mine: redlock.Leaf{Effect: redlock.Expire, TTL: heldTTL}}
		if out := decideOn(t, c, extend); out.Err != nil || !out.Applied {
			t.Fatalf("extend: %+v", out)
		}
	}
}

func wantSize(t *testing.T, c *Cluster, want int) {
	t.Helper()
	realredis.Await(t, fmt.Sprint(want, " members"), func() bool {
		q, err := c.DB(0)
		if err != nil {
			t.Fatal(err)
		}
		n, _ := q.Size()
		return n == want
	})
}

func TestMastersJoinOneByOneAndLocksStayHeld(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 5)
	c, other := quorumOf(t, 3, servers)
	hold(t, c, 20)
	for n := 4; n <= 5; n++ {
		mustChange(t, c, SetChange{Add: servers[n-1].Addr})
		awaitVoters(t, c, "123456789"[:n], "")
		awaitVoters(t, other, "123456789"[:n], "")
		wantSize(t, other, n)
		wantHeld(t, servers[n-1], 20)
		mustBeHeld(t, other, 20)
		mustCycle(t, c)
	}
	late := openCluster(t, servers[4], servers[2], servers[0], servers[1], servers[3])
	awaitVoters(t, late, "12345", "")
	mustBeHeld(t, late, 20)
}

func TestMastersLeaveOneByOneAndLocksStayHeld(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 5)
	c, other := quorumOf(t, 5, servers)
	hold(t, c, 20)
	for _, i := range []int{0, 1} { // a lock of the other three only
		servers[i].Must("DEL lock-0")
	}
	mustChange(t, c, SetChange{Remove: servers[4].Addr})
	awaitVoters(t, other, "1234", "a member of")
	wantSize(t, other, 4)
	mustBeHeld(t, other, 20)
	mustChange(t, other, SetChange{Remove: servers[1].Addr})
	awaitVoters(t, c, "134", "a member of")
	wantSize(t, c, 3)
	mustBeHeld(t, c, 20)
	if _, err := c.Change(context.Background(), SetChange{Remove: servers[2].Addr}); err == nil || !strings.Contains(err.Error(), "replace the master, or add others first") {
		t.Errorf("a quorum of three lost one: %v", err)
	}
	awaitVoters(t, openCluster(t, servers[3], servers[2], servers[0]), "123", "")
}

func TestAMasterThatCanNotBeReachedIsNotRemovedFromAnOddNumber(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 5)
	c, _ := quorumOf(t, 5, servers)
	servers[4].Kill() // or only this proxy can not reach it
	awaitVoters(t, c, "1234", "")
	_, err := c.Change(context.Background(), SetChange{Remove: servers[4].Addr})
	if err == nil || !strings.Contains(err.Error(), "cannot revoke the vote") {
		t.Errorf("got %v", err)
	}
	wantSize(t, c, 5)
	mustCycle(t, c)
}

func TestDeadMasterIsReplaced(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 4)
	c, other := quorumOf(t, 3, servers)
	hold(t, c, 20)
	servers[1].Must("DEL lock-0") // a lock of the master that dies and one more
	servers[2].Kill()
	awaitVoters(t, c, "12", "")
	mustChange(t, c, SetChange{Remove: servers[2].Addr, Add: servers[3].Addr})
	awaitVoters(t, c, "124", "")
	awaitVoters(t, other, "124", "")
	mustBeHeld(t, other, 20)
	servers[2].Start() // empty
	mustCycle(t, c)
	awaitVoters(t, c, "124", "a member of")
	awaitVoters(t, other, "124", "a member of")
}

func TestProxyThatDoesNotKnowANewMemberGoesOnWithTheOthers(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 4)
	c, _ := quorumOf(t, 3, servers)
	stale := openCluster(t, servers[:3]...)
	awaitVoters(t, stale, "123", "")
	mustChange(t, c, SetChange{Add: servers[3].Addr})
	wantSize(t, stale, 4)
	awaitVoters(t, stale, "123", "")
	mustCycle(t, stale)
	servers[0].Kill()
	awaitVoters(t, stale, "", "") // it sees two records of three needed
	if out := tryOn(t, stale, lockSwap("k", "t")); out.Err == nil || !strings.Contains(out.Err.Error(), membership.ReasonUnknownMember) {
		t.Errorf("acquire without a quorum: %+v", out)
	}
	awaitVoters(t, c, "234", "")
	mustCycle(t, c)
}

func TestEveryDatabaseChanges(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 4)
	first := openCluster(t, servers[:3]...)
	awaitVoters(t, first, "123", "")
	for _, n := range []int{3, 7} {
		q, err := first.DB(n)
		if err != nil {
			t.Fatal(err)
		}
		realredis.Await(t, "a quorum in every database", q.Ready)
	}
	c := openCluster(t, servers...)
	awaitVoters(t, c, "123", "")
	awaitConnections(t, c)
	lines, err := c.Change(context.Background(), SetChange{Add: servers[3].Addr})
	if err != nil || len(lines) != 3 || !strings.HasPrefix(lines[2], "db 7: ") {
		t.Errorf("%v %q", err, lines)
	}
	if _, err := c.Change(context.Background(), SetChange{Add: servers[3].Addr}); err == nil || !strings.Contains(err.Error(), "already") {
		t.Errorf("the same again: %v", err)
	}
	q, err := c.DB(5) // is opened with the members only
	if err != nil {
		t.Fatal(err)
	}
	realredis.Await(t, "a quorum of 4 in a new database", func() bool { n, _ := q.Size(); return q.Ready() && n == 4 })
}

func TestChangesThatCanNotBeMadeAreRefused(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 5)
	c, _ := quorumOf(t, 3, servers)
	servers[3].Must("SET somebody here")
	for _, tt := range []struct {
		change SetChange
		want   string
	}{
		{SetChange{Add: "10.0.0.1:1"}, "is missing from this proxy's --masters"},
		{SetChange{Add: servers[0].Addr}, "already"},
		{SetChange{Add: servers[3].Addr}, "holds 1 keys"},
		{SetChange{Remove: servers[4].Addr}, "already"},
		{SetChange{Remove: "10.0.0.1:1", Add: servers[4].Addr}, "is not a member: the members are"},
	} {
		if lines, err := c.Change(context.Background(), tt.change); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%+v: %v %q, want %q", tt.change, err, lines, tt.want)
		}
	}
	servers[2].Kill()
	awaitVoters(t, c, "12", "")
	if _, err := c.Change(context.Background(), SetChange{Add: servers[4].Addr}); err == nil || !strings.Contains(err.Error(), "does not vote, and a membership change needs all other masters") {
		t.Errorf("with a master down: %v", err)
	}
	wantSize(t, c, 3)
}

func TestOneChangeAtATime(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 5)
	c, other := quorumOf(t, 3, servers)
	unlock, err := other.lockSet()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Change(context.Background(), SetChange{Add: servers[3].Addr}); err != ErrChanging {
		t.Errorf("got %v, want %v", err, ErrChanging)
	}
	unlock()
	mustChange(t, c, SetChange{Add: servers[3].Addr})
}

func TestOperationsInFlightSurviveAChange(t *testing.T) {
	servers := startServers(t, 4)
	c, other := quorumOf(t, 3, servers)
	stop, failed := make(chan struct{}), make(chan int)
	for _, cl := range []*Cluster{c, other} {
		go func() {
			n, errs := 0, 0
			for {
				select {
				case <-stop:
					t.Logf("%d acquires", n)
					failed <- errs
					return
				default:
				}
				n++
				out := decideOn(t, cl, lockSwap(fmt.Sprintf("key-%p-%d", cl, n), "token"))
				if out.Err != nil {
					errs++
					t.Log(out.Err)
				}
			}
		}()
	}
	time.Sleep(50 * time.Millisecond) // some load
	mustChange(t, c, SetChange{Add: servers[3].Addr})
	mustChange(t, other, SetChange{Remove: servers[0].Addr})
	close(stop)
	if n := <-failed + <-failed; n > 0 {
		t.Errorf("%d acquires failed", n)
	}
}
