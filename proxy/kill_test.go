package proxy

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func wantClosed(t *testing.T, k *keeper) {
	t.Helper()
	if line, err := k.replies.ReadString('\n'); err != io.EOF {
		t.Errorf("got %q, %v; want a closed connection", line, err)
	}
}

func TestKilledKeeperHoldsItsLockUntilItExpires(t *testing.T) {
	keepStory(t, func(t *testing.T, s *Server) {
		holder, other := newKeeper(t, s), newKeeper(t, s)
		holder.say("SET lock a NX PX 3000", "+OK")
		holder.send("REDLOCK KEEP lock a 3000")
		time.Sleep(10 * time.Second)
		other.say("CLIENT KILL USER default", ":2") // the test server has one more client
		wantClosed(t, holder)
		if n := metric(t, s, "locks_kept"); n != "0" {
			t.Errorf("%s locks are still kept", n)
		}
		other.say("SET lock b NX PX 3000", "$-1")
		time.Sleep(4 * time.Second)
		other.say("SET lock b NX PX 3000", "+OK")
	})
}

func TestKilledWaitersGetNothing(t *testing.T) {
	keepStory(t, func(t *testing.T, s *Server) {
		queued, blocked, other := newKeeper(t, s), newKeeper(t, s), newKeeper(t, s)
		other.say("SET lock a NX PX 60000", "+OK")
		queued.send("REDLOCK LOCK lock b 60000 WAIT 10000")
		blocked.send("BLPOP list 0")
		synctest.Wait()
		other.say("CLIENT KILL TYPE normal", ":3")
		wantClosed(t, queued)
		wantClosed(t, blocked)
		other.say("DELEX lock IFEQ a", ":1")
		other.say("RPUSH list x", ":1")
		time.Sleep(time.Second)
		other.say("EXISTS lock", ":0")
		other.say("LLEN list", ":1")
	})
}

func TestClientKillNeedsItsPermission(t *testing.T) {
	_, addr := serveData(t, withUsers(t, "user default on nopass ~* &* +@all -@dangerous"))
	if got := sayAll(t, addr, "CLIENT KILL TYPE normal"); !strings.HasPrefix(got, "-NOPERM") || !strings.Contains(got, "client|kill") {
		t.Errorf("got %q, want NOPERM", got)
	}
}
