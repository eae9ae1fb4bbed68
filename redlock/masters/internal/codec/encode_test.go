package codec_test

import (
	"bytes"
	"math"
	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/masters/internal/mastertest"
	"testing"
	"time"
)

func TestEncodeIsExactToTheByte(t *testing.T) {
	c := mastertest.ClientOf(t, realredis.Run(t))
	big := bytes.Repeat([]byte("\x00\r\n$"), 1<<18)
	d := mastertest.DialectOf(t, c)
	for _, key := range [][]byte{{}, []byte("k"), []byte("\x00\r\n*3"), big[:1<<20]} {
		for _, value := range [][]byte{{}, []byte("\xff\x00\r\n"), big} {
			mastertest.Do(t, c, "FLUSHALL")
			set := &redlock.Call{Table: &redlock.Swap{Key: key, Absent: redlock.Leaf{Effect: redlock.Set, Value: value, TTL: 60_000}}}
			if a := mastertest.Exchange(t, c, d, set); !a.Applied || a.Before.Kind != redlock.Absent {
				t.Fatalf("key %.9q value %.9q: not created: %+v", key, value, a)
			}
			if a := mastertest.Exchange(t, c, d, set); a.Applied || a.Before.Kind != redlock.Text || !bytes.Equal(a.Before.Value, value) {
				t.Fatalf("key %.9q value %.9q: second attempt: %+v", key, value, a.Status)
			}
			release := &redlock.Call{Table: &redlock.Swap{Key: key, Token: value, HasToken: true, Mine: redlock.Leaf{Effect: redlock.Delete}}}
			if a := mastertest.Exchange(t, c, d, release); !a.Applied || !a.Mine {
				t.Fatalf("key %.9q value %.9q: not released", key, value)
			}
		}
	}
}

func TestWhatChangesAKeyIsNotExecutedAfterItsDeadline(t *testing.T) {
	c := mastertest.ClientOf(t, realredis.Run(t))
	d := mastertest.DialectOf(t, c)
	mastertest.Do(t, c, "SET", "k", "a", "PX", "60000")
	e := mastertest.EncoderNow()
	run := func(s redlock.Swap, deadline time.Duration) redlock.Answer {
		call := &redlock.Call{Table: &s, Deadline: deadline}
		e.Encode(call, d)
		a := codec.Decode(call, mastertest.Say(t, c, &e))
		return a
	}
	for _, s := range []redlock.Swap{mastertest.ExtendSwap("k", "a"), mastertest.UnlockSwap("k", "a"), {Key: []byte("k"), Other: redlock.Leaf{Effect: redlock.Set, TTL: 1}}} {
		if a := run(s, -time.Second); a.Status != redlock.Failed || a.Reason != redlock.ReasonTooLate || a.Applied {
			t.Errorf("late: %+v", a)
		}
	}
	if a := run(mastertest.UnlockSwap("k", "a"), time.Minute); !a.Applied {
		t.Errorf("in time: %+v", a)
	}
}

func TestEncodeSaturatesTTLs(t *testing.T) {
	c := mastertest.ClientOf(t, realredis.Run(t))
	d := mastertest.DialectOf(t, c)
	for _, ttl := range []int64{100_000, 31557600000000, 9e15, 1 << 62, math.MaxInt64} {
		mastertest.Do(t, c, "FLUSHALL")
		set := &redlock.Call{Table: &redlock.Swap{Key: []byte("k"), Absent: redlock.Leaf{Effect: redlock.Set, TTL: ttl}}}
		if a := mastertest.Exchange(t, c, d, set); !a.Applied {
			t.Errorf("SET with TTL %d: %+v", ttl, a)
		}
		if got, _ := mastertest.Do(t, c, "PTTL", "k").AsInt64(); !mastertest.Near(got, min(ttl, redlock.MaxTTL)) {
			t.Errorf("SET with TTL %d gave %d", ttl, got)
		}
		extend := &redlock.Call{Table: &redlock.Swap{Key: []byte("k"), HasToken: true, Mine: redlock.Leaf{Effect: redlock.Expire, TTL: ttl}}}
		if a := mastertest.Exchange(t, c, d, extend); !a.Applied {
			t.Errorf("extend by TTL %d: %+v", ttl, a)
		}
		if got, _ := mastertest.Do(t, c, "PTTL", "k").AsInt64(); !mastertest.Near(got, min(ttl, redlock.MaxTTL)) {
			t.Errorf("TTL %d became %d", ttl, got)
		}
	}
}

func TestRefusedCommandsAreFailedByTheirCode(t *testing.T) {
	s := realredis.Run(t)
	c := mastertest.ClientOf(t, s)
	set := &redlock.Call{Table: &redlock.Swap{Key: []byte("k"), Absent: redlock.Leaf{Effect: redlock.Set, Value: []byte("v"), TTL: 9000}}}
	release := &redlock.Call{Table: &redlock.Swap{Key: []byte("k"), HasToken: true, Mine: redlock.Leaf{Effect: redlock.Delete}, Other: redlock.Leaf{Effect: redlock.Delete}}}
	tests := []struct {
		want      string
		call      *redlock.Call
		set, undo []string
	}{
		{"OOM", set, []string{"CONFIG", "SET", "maxmemory", "1"}, []string{"CONFIG", "SET", "maxmemory", "0"}},
		{"NOREPLICAS", set, []string{"CONFIG", "SET", "min-replicas-to-write", "1"}, []string{"CONFIG", "SET", "min-replicas-to-write", "0"}},
		{"READONLY", release, []string{"REPLICAOF", "127.0.0.1", "1"}, []string{"REPLICAOF", "NO", "ONE"}},
		{"MASTERDOWN", release, []string{"CONFIG", "SET", "replica-serve-stale-data", "no"}, []string{"REPLICAOF", "NO", "ONE"}},
		{"NOSCRIPT", release, []string{"SCRIPT", "FLUSH"}, []string{"PING"}},
		{"NOPERM", release, []string{"ACL", "SETUSER", "default", "-evalsha"}, []string{"ACL", "SETUSER", "default", "+evalsha"}},
	}
	for _, tt := range tests {
		d := mastertest.DialectOf(t, c)
		mastertest.Do(t, c, "SET", "k", "x")
		if tt.want == "OOM" || tt.want == "NOREPLICAS" {
			mastertest.Do(t, c, "DEL", "k")
		}
		if tt.want == "MASTERDOWN" {
			mastertest.Do(t, c, "REPLICAOF", "127.0.0.1", "1")
		}
		mastertest.Do(t, c, tt.set...)
		a := mastertest.Exchange(t, c, d, tt.call)
		mastertest.Do(t, c, tt.undo...)
		if a.Status != redlock.Failed || dial.ErrorCode(a.Reason) != tt.want {
			t.Errorf("got %+v, want %s", a, tt.want)
		}
	}
}

func TestScriptSendsOnlyWhatTheTableNeeds(t *testing.T) {
	e := mastertest.EncoderNow()
	unlock := mastertest.UnlockSwap("k", "t")
	removal := &redlock.Call{Table: &unlock, End: 7}
	removal.Table.Wrong.Effect = redlock.Delete // needs the general script
	e.Encode(removal, &codec.Dialect{Swap: "sha"})
	if want := dial.AppendCommand(nil, "EVALSHA", "sha", "1", "k", "kdkd=p-", "t", "0", "7"); !bytes.Equal(e.Out, want) {
		t.Errorf("got %q, want %q", e.Out, want)
	}
}
