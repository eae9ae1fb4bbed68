package masters

import (
	"fmt"
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/resp/realredis"
)

func TestCombinedCallsKeepGrantsApart(t *testing.T) {
	t.Parallel()
	for _, rights := range []string{"+@all", "-msetnx"} {
		server := realredis.Run(t)
		server.Must("ACL SETUSER default " + rights)
		client := clientOf(t, server)
		d := dialectOf(t, client)
		// Key i is called with grant ids[i]; want has a + for each call that applies.
		for _, step := range []struct {
			swap      func(key, token string) redlock.Swap
			ids, want string
			keys      int64
		}{
			{lockSwap, "aaaa", "++++", 8},
			{lockSwap, "bbbbb", "----+", 10},
			{extendSwap, "ababa", "+-+--", 10},
			{unlockSwap, "babab", "-+-++", 4},
			{lockSwap, "ccc", "-+-", 6},
			{unlockSwap, "aca", "+++", 0},
		} {
			var calls []*redlock.Call
			for i, id := range step.ids {
				s := step.swap(fmt.Sprint(i), "1")
				if s.Absent.ID = redlock.GrantID(id); s.HasToken {
					s.ID = s.Absent.ID
				}
				calls = append(calls, &redlock.Call{Table: &s, Deadline: time.Minute})
			}
			e, got := encoderNow(), ""
			e.combined(calls, d)
			decodeCombined(calls, say(t, client, &e), func(a redlock.Answer) {
				switch {
				case a.Applied:
					got += "+"
				case a.Before.ID != 0 && string(a.Before.Value) == "1":
					got += "-"
				}
			})
			if keys, _ := do(t, client, "DBSIZE").AsInt64(); got != step.want || keys != step.keys {
				t.Fatalf("%s, grants %s: got %q and %d keys, want %q and %d", rights, step.ids, got, keys, step.want, step.keys)
			}
		}
	}
}

func TestGrantSurvivesRollingRestart(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	c := openCluster(t, servers...)
	awaitVoters(t, c, "123", "")
	lock := lockSwap("k", "1")
	lock.Absent.TTL = redlock.Forever
	decideOn(t, c, lock)
	q, _ := c.DB(0)
	q.Drain(t.Context())
	number := fence(t, c, "1", true)
	want := tag{decideOn(t, c, redlock.Swap{Key: lock.Key}).State.ID, number}
	for _, s := range servers {
		s.Kill()
		s.Start()
		client := clientOf(t, s)
		realredis.Await(t, "the master has the lock's ID and fencing token", func() bool {
			got, _ := do(t, client, "GET", companionKey("redlock", "k")).ToString()
			return want.id != 0 && got == want.String()
		})
		awaitVoters(t, c, "123", "")
	}
	if got := fence(t, c, "1", false); got != number {
		t.Errorf("fencing token %d, want %d", got, number)
	}
}

func TestResyncCopiesOnlyUnanimousFencingTokens(t *testing.T) {
	for second, want := range map[int64]int64{7: 7, 8: 0, 0: 0} {
		var f found
		f.add(&copied{kind: redlock.Text, tag: tag{5, second}}, 0)
		f.add(&copied{kind: redlock.Text, tag: tag{5, 7}}, 0)
		if keys, _ := resolve([]found{f}, 3); keys[0].tag.fence != 0 {
			t.Errorf("copied %v although a third peer lacks the lock", keys[0].tag)
		}
		keys, _ := resolve([]found{f}, 2)
		if got := keys[0].tag; got != (tag{5, want}) {
			t.Errorf("peers have 7 and %d: copied %v, want fencing token %d", second, got, want)
		}
	}
}
