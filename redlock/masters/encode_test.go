package masters

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/dial"
	"redlock-proxy/resp/realredis"
)

// dialectOf loads our scripts.
func dialectOf(t *testing.T, c rueidis.Client) *dialect {
	t.Helper()
	var shas []string
	for _, script := range scripts(oddQuorum) {
		sha, err := do(t, c, "SCRIPT", "LOAD", script).ToString()
		if err != nil {
			t.Fatal(err)
		}
		shas = append(shas, sha)
	}
	return &dialect{shas[0], shas[1], shas[2], shas[3]}
}

// encoderNow has Clock time 0 at the present moment.
func encoderNow() encoder {
	now := time.Duration(time.Now().UnixMicro()) * time.Microsecond
	return encoder{offset: clockOffset{known: true, lo: now, hi: now}}
}

// exchange has the server execute a call now.
func exchange(t *testing.T, c testClient, d *dialect, call *redlock.Call) redlock.Answer {
	t.Helper()
	e := encoderNow()
	if call.Deadline == 0 {
		call.Deadline = time.Minute
	}
	e.encode(call, d)
	return decode(call, say(t, c, &e))
}

// say sends the command that was encoded.
func say(t *testing.T, c testClient, e *encoder) dial.Reply {
	t.Helper()
	replies, err := c.raw.Ask(e.out, 1)
	if err != nil {
		t.Fatal(err)
	}
	e.begin()
	r, _ := dial.Cut(replies)
	return r
}

// TestServerAndStoreAgreeOnRandomTables applies the same tables to a real
// server and to the store, whose time is 0.
func TestServerAndStoreAgreeOnRandomTables(t *testing.T) {
	t.Parallel()
	c := clientOf(t, realredis.Run(t))
	d, rnd := dialectOf(t, c), rand.New(rand.NewPCG(1, 2))
	do(t, c, "SET", fenceKeys(oddQuorum, nil)[1], "1") // so that every form maintains companions
	for i := range 4000 {
		call, s, now := randomCall(rnd), newStore(), time.Now().UnixMilli()
		prepareKey(t, c, s, rnd, string(call.Table.Key), now)
		there := *call
		want := s.apply(0, call)
		if there.End > 0 {
			there.End += now
		}
		got := exchange(t, c, d, &there)
		if diff := differ(call, got, want, now); diff != "" {
			t.Fatalf("call %d %+v end %d: %s\n got %+v\nwant %+v", i, call.Table, call.End, diff, got, want)
		}
		compareKey(t, c, s, string(call.Table.Key))
	}
}

var testValues = [][]byte{{}, []byte("1"), []byte("token"), []byte("a\r\nb\x00\xff"), bytes.Repeat([]byte("x"), 5000)}

var testIDs = []redlock.GrantID{0, 1<<63 - 1, 1<<63 - 2}

// oddQuorum is a quorum name that would end a Lua string.
const oddQuorum = "a'\"\\]]\n1"

func randomCall(rnd *rand.Rand) *redlock.Call {
	value := func() []byte { return testValues[rnd.IntN(len(testValues))] }
	leaf := func() redlock.Leaf {
		l := redlock.Leaf{Effect: redlock.Effect(rnd.IntN(5)), Value: value(), TTL: []int64{50_000, 900_000, math.MaxInt64}[rnd.IntN(3)]}
		if l.Effect == redlock.Set && rnd.IntN(3) == 0 {
			l.TTL = redlock.KeepTTL
		}
		return l
	}
	t := &redlock.Swap{Key: []byte("key\x00\r\n"), Token: value(), HasToken: rnd.IntN(4) > 0,
		Absent: leaf(), Mine: leaf(), Other: leaf(), Wrong: leaf()}
	if rnd.IntN(3) == 0 {
		t.Mine, t.Other, t.Wrong = redlock.Leaf{}, redlock.Leaf{}, redlock.Leaf{}
	}
	if rnd.IntN(4) == 0 { // a release, an extend or a rollback
		t.Absent, t.Other, t.Wrong = redlock.Leaf{}, redlock.Leaf{}, redlock.Leaf{}
		t.Mine = redlock.Leaf{Effect: redlock.Expire + redlock.Effect(rnd.IntN(2)), TTL: 100_000}
	}
	if rnd.IntN(3) == 0 {
		t.TTLAtMost = []int64{30_000, 90_000, 500_000}[rnd.IntN(3)]
		t.TTLAtLeast = []int64{0, 30_000, 90_000}[rnd.IntN(3)]
	}
	t.ID, t.Absent.ID = testIDs[rnd.IntN(3)], testIDs[rnd.IntN(3)]
	if !bytes.Equal(t.Mine.Value, t.Token) {
		t.Mine.ID = t.Absent.ID
	}
	c := &redlock.Call{Table: t}
	if rnd.IntN(3) == 0 {
		c.End = []int64{-1, 60_000, 160_000}[rnd.IntN(3)]
	}
	return c
}

// prepareKey brings the key into the same random state on both sides, where it is now.
func prepareKey(t *testing.T, c rueidis.Client, s *store, rnd *rand.Rand, key string, now int64) {
	do(t, c, "DEL", key, companionKey(oddQuorum, key))
	if rnd.IntN(4) == 0 {
		return
	}
	e := entry{kind: redlock.Text, value: testValues[rnd.IntN(len(testValues))]}
	if rnd.IntN(5) == 0 {
		e = entry{kind: redlock.WrongType}
		do(t, c, "RPUSH", key, "x")
	} else {
		do(t, c, "SET", key, string(e.value))
	}
	if rnd.IntN(4) > 0 {
		e.expiry = int64(rnd.IntN(2))*100_000 + 60_000
		do(t, c, "PEXPIREAT", key, fmt.Sprint(now+e.expiry))
	}
	if id := testIDs[rnd.IntN(3)]; id != 0 && e.kind == redlock.Text && e.expiry != 0 {
		stale := int64(rnd.IntN(4) / 3) // as after an older proxy's extend
		do(t, c, "SET", companionKey(oddQuorum, key), fmt.Sprint(id), "PXAT", fmt.Sprint(now+e.expiry+stale))
		if stale == 0 {
			e.id = id
		}
	}
	s.entries[key] = e
}

func differ(call *redlock.Call, got redlock.Answer, want verdict, now int64) string {
	scripted := !isPlainAcquire(call) && !isCanonical(call)
	switch {
	case got.Status != redlock.Answered:
		return "status"
	case got.Before.Kind != want.before.Kind:
		return "kind"
	case !bytes.Equal(got.Before.Value, want.before.Value):
		return "value"
	case got.Before.ID != want.before.ID && (scripted || formOf(call) == formAcquire || formOf(call) == formTargeted && !got.Mine):
		return "grant ID"
	case got.Mine != want.mine:
		return "mine"
	case got.Applied != want.applied:
		return "applied"
	case (scripted || isCanonical(call) && want.mine && call.Table.Mine.Effect == redlock.Expire) && !near(got.Before.TTL, want.before.TTL):
		return "TTL"
	case scripted && want.end > 0 && got.End != now+want.end, scripted && want.end < 0 && got.End != want.end:
		return "end"
	}
	return ""
}

// near allows for the time between two commands. Replies of scripts go through
// Lua numbers, which round large TTLs.
func near(a, b int64) bool {
	if a < 0 || b < 0 {
		return a == b
	}
	return max(a, b)-min(a, b) < 20_000
}

func compareKey(t *testing.T, c rueidis.Client, s *store, key string) {
	t.Helper()
	e, exists := s.find(0, []byte(key))
	ttl, _ := do(t, c, "PTTL", key).AsInt64()
	if !exists {
		e.expiry = -2
	} else if e.expiry == 0 {
		e.expiry = -1
	}
	if !near(ttl, min(e.expiry, redlock.MaxTTL)) {
		t.Fatalf("afterwards the server has TTL %d, the store %d", ttl, e.expiry)
	}
	if e.kind == redlock.Text {
		if v, err := do(t, c, "GET", key).ToString(); err != nil || v != string(e.value) {
			t.Fatalf("afterwards the server has %.20q %v, the store %.20q", v, err, e.value)
		}
		if id, err := do(t, c, "EVAL", withGrants(oddQuorum, "return (grantOf(KEYS[1]))"), "1", key).ToString(); id != fmt.Sprint(e.id) {
			t.Fatalf("afterwards the server has grant ID %s %v, the store %d", id, err, e.id)
		}
	}
}

func TestEncodeIsExactToTheByte(t *testing.T) {
	c := clientOf(t, realredis.Run(t))
	big := bytes.Repeat([]byte("\x00\r\n$"), 1<<18)
	d := dialectOf(t, c)
	for _, key := range [][]byte{{}, []byte("k"), []byte("\x00\r\n*3"), big[:1<<20]} {
		for _, value := range [][]byte{{}, []byte("\xff\x00\r\n"), big} {
			do(t, c, "FLUSHALL")
			set := &redlock.Call{Table: &redlock.Swap{Key: key, Absent: redlock.Leaf{Effect: redlock.Set, Value: value, TTL: 60_000}}}
			if a := exchange(t, c, d, set); !a.Applied || a.Before.Kind != redlock.Absent {
				t.Fatalf("key %.9q value %.9q: not created: %+v", key, value, a)
			}
			if a := exchange(t, c, d, set); a.Applied || a.Before.Kind != redlock.Text || !bytes.Equal(a.Before.Value, value) {
				t.Fatalf("key %.9q value %.9q: second attempt: %+v", key, value, a.Status)
			}
			release := &redlock.Call{Table: &redlock.Swap{Key: key, Token: value, HasToken: true, Mine: redlock.Leaf{Effect: redlock.Delete}}}
			if a := exchange(t, c, d, release); !a.Applied || !a.Mine {
				t.Fatalf("key %.9q value %.9q: not released", key, value)
			}
		}
	}
}

func TestWhatChangesAKeyIsNotExecutedAfterItsDeadline(t *testing.T) {
	c := clientOf(t, realredis.Run(t))
	d := dialectOf(t, c)
	do(t, c, "SET", "k", "a", "PX", "60000")
	e := encoderNow()
	run := func(s redlock.Swap, deadline time.Duration) redlock.Answer {
		call := &redlock.Call{Table: &s, Deadline: deadline}
		e.encode(call, d)
		a := decode(call, say(t, c, &e))
		return a
	}
	for _, s := range []redlock.Swap{extendSwap("k", "a"), unlockSwap("k", "a"), {Key: []byte("k"), Other: redlock.Leaf{Effect: redlock.Set, TTL: 1}}} {
		if a := run(s, -time.Second); a.Status != redlock.Failed || a.Reason != redlock.ReasonTooLate || a.Applied {
			t.Errorf("late: %+v", a)
		}
	}
	if a := run(unlockSwap("k", "a"), time.Minute); !a.Applied {
		t.Errorf("in time: %+v", a)
	}
}

func TestEncodeSaturatesTTLs(t *testing.T) {
	c := clientOf(t, realredis.Run(t))
	d := dialectOf(t, c)
	for _, ttl := range []int64{1000, 31557600000000, 9e15, 1 << 62, math.MaxInt64} {
		do(t, c, "FLUSHALL")
		set := &redlock.Call{Table: &redlock.Swap{Key: []byte("k"), Absent: redlock.Leaf{Effect: redlock.Set, TTL: ttl}}}
		if a := exchange(t, c, d, set); !a.Applied {
			t.Errorf("SET with TTL %d: %+v", ttl, a)
		}
		if got, _ := do(t, c, "PTTL", "k").AsInt64(); !near(got, min(ttl, redlock.MaxTTL)) {
			t.Errorf("SET with TTL %d gave %d", ttl, got)
		}
		extend := &redlock.Call{Table: &redlock.Swap{Key: []byte("k"), HasToken: true, Mine: redlock.Leaf{Effect: redlock.Expire, TTL: ttl}}}
		if a := exchange(t, c, d, extend); !a.Applied {
			t.Errorf("extend by TTL %d: %+v", ttl, a)
		}
		if got, _ := do(t, c, "PTTL", "k").AsInt64(); !near(got, min(ttl, redlock.MaxTTL)) {
			t.Errorf("TTL %d became %d", ttl, got)
		}
	}
}

func TestRefusedCommandsAreFailedByTheirCode(t *testing.T) {
	s := realredis.Run(t)
	c := clientOf(t, s)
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
		d := dialectOf(t, c)
		do(t, c, "SET", "k", "x")
		if tt.want == "OOM" || tt.want == "NOREPLICAS" {
			do(t, c, "DEL", "k")
		}
		if tt.want == "MASTERDOWN" {
			do(t, c, "REPLICAOF", "127.0.0.1", "1")
		}
		do(t, c, tt.set...)
		a := exchange(t, c, d, tt.call)
		do(t, c, tt.undo...)
		if a.Status != redlock.Failed || dial.ErrorCode(a.Reason) != tt.want {
			t.Errorf("got %+v, want %s", a, tt.want)
		}
	}
}

func TestErrorCode(t *testing.T) {
	for text, want := range map[string]string{
		"READONLY You can't write against a read only replica.": "READONLY",
		"LOADING Redis is loading the dataset in memory":        "LOADING",
		"unknown command 'X'":                                   "ERR",
		"":                                                      "ERR",
		"Error running script (call to f_12): @user_script:46: @user_script: 46: -OOM command not allowed when used memory": "OOM",
		"Error running script (call to f_12): @user_script:46: strange: -x":                                                 "ERR",
	} {
		if got := dial.ErrorCode(text); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestScriptSendsOnlyWhatTheTableNeeds(t *testing.T) {
	e := encoderNow()
	unlock := unlockSwap("k", "t")
	removal := &redlock.Call{Table: &unlock, End: 7}
	removal.Table.Wrong.Effect = redlock.Delete // needs the general script
	e.encode(removal, &dialect{swap: "sha"})
	if want := dial.AppendCommand(nil, "EVALSHA", "sha", "1", "k", "kdkd=p-", "t", "0", "7"); !bytes.Equal(e.out, want) {
		t.Errorf("got %q, want %q", e.out, want)
	}
}
