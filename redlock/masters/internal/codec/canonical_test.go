package codec_test

import (
	"fmt"
	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/masters/internal/mastertest"
	"strings"
	"testing"
	"time"
)

func TestCombinedCallsKeepGrantsApart(t *testing.T) {
	t.Parallel()
	for _, rights := range []string{"+@all", "-msetnx"} {
		server := realredis.Run(t)
		server.Must("ACL SETUSER default " + rights)
		client := mastertest.ClientOf(t, server)
		d := mastertest.DialectOf(t, client)
		// Key i is called with grant ids[i]; want has a + for each call that applies.
		for _, step := range []struct {
			swap      func(key, token string) redlock.Swap
			ids, want string
			keys      int64
		}{
			{mastertest.LockSwap, "aaaa", "++++", 8},
			{mastertest.LockSwap, "bbbbb", "----+", 10},
			{mastertest.ExtendSwap, "ababa", "+-+--", 10},
			{mastertest.UnlockSwap, "babab", "-+-++", 4},
			{mastertest.LockSwap, "ccc", "-+-", 6},
			{mastertest.UnlockSwap, "aca", "+++", 0},
		} {
			var calls []*redlock.Call
			for i, id := range step.ids {
				s := step.swap(fmt.Sprint(i), "1")
				if s.Absent.ID = redlock.GrantID(id); s.HasToken {
					s.ID = s.Absent.ID
				}
				calls = append(calls, &redlock.Call{Table: &s, Deadline: time.Minute})
			}
			e, got := mastertest.EncoderNow(), ""
			e.Combined(calls, d)
			codec.DecodeCombined(calls, mastertest.Say(t, client, &e), func(a redlock.Answer) {
				switch {
				case a.Applied:
					got += "+"
				case a.Before.ID != 0 && string(a.Before.Value) == "1":
					got += "-"
				}
			})
			if keys, _ := mastertest.Do(t, client, "DBSIZE").AsInt64(); got != step.want || keys != step.keys {
				t.Fatalf("%s, grants %s: got %q and %d keys, want %q and %d", rights, step.ids, got, keys, step.want, step.keys)
			}
		}
	}
}

// TestWhatAServerRefusesIsRefusedForEachCombinedCall, by its code, and nothing is done.
func TestWhatAServerRefusesIsRefusedForEachCombinedCall(t *testing.T) {
	s := realredis.Run(t)
	client := mastertest.ClientOf(t, s)
	var calls []*redlock.Call
	for i := range 2 {
		calls = append(calls, &redlock.Call{Table: &redlock.Swap{Key: fmt.Append(nil, i), Token: []byte("t"), HasToken: true, Mine: redlock.Leaf{Effect: redlock.Delete}}, Deadline: time.Minute})
	}
	for want, set := range testenv.Sorted(map[string]string{
		"NOREPLICAS": "CONFIG SET min-replicas-to-write 1",
		"NOSCRIPT":   "SCRIPT FLUSH",
		"ERR":        "ACL SETUSER default -del", // what Redis calls that in a script
		"READONLY":   "REPLICAOF 127.0.0.1 1",
	}) {
		d := mastertest.DialectOf(t, client)
		for _, c := range calls {
			mastertest.Do(t, client, "SET", string(c.Table.Key), "t", "PX", "60000")
		}
		s.Must(set)
		e := mastertest.EncoderNow()
		e.Combined(calls, d)
		codec.DecodeCombined(calls, mastertest.Say(t, client, &e), func(a redlock.Answer) {
			if a.Status != redlock.Failed || dial.ErrorCode(a.Reason) != want || a.Applied || want == "ERR" && !strings.Contains(a.Reason, "command") {
				t.Errorf("%s: %+v", set, a)
			}
		})
		s.Must("REPLICAOF NO ONE")
		s.Must("ACL SETUSER default +@all")
		s.Must("CONFIG SET min-replicas-to-write 0")
		if n, _ := mastertest.Do(t, client, "DBSIZE").AsInt64(); n != 2 {
			t.Errorf("%s: %d keys are left", set, n)
		}
	}
}
