package mastertest

import (
	"cmp"
	"redlock-proxy/internal/dial"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/masters/internal/skew"
	"slices"
	"testing"
	"time"

	"github.com/redis/rueidis"
)

// OddQuorum is a quorum name that would end a Lua string.
const OddQuorum = "a'\"\\]]\n1"

// DialectOf loads our scripts.
func DialectOf(t *testing.T, c rueidis.Client) *codec.Dialect {
	t.Helper()
	var shas []string
	for _, script := range codec.Scripts(OddQuorum) {
		sha, err := Do(t, c, "SCRIPT", "LOAD", script).ToString()
		if err != nil {
			t.Fatal(err)
		}
		shas = append(shas, sha)
	}
	return &codec.Dialect{Swap: shas[0], Canonical: shas[1], Acquire: shas[2], Register: shas[3]}
}

// EncoderNow has Clock time 0 at the present moment.
func EncoderNow() codec.Encoder {
	now := time.Duration(time.Now().UnixMicro()) * time.Microsecond
	return codec.Encoder{Offset: skew.Offset{Known: true, Lo: now, Hi: now}}
}

// Exchange has the server execute a call now.
func Exchange(t *testing.T, c Client, d *codec.Dialect, call *redlock.Call) redlock.Answer {
	t.Helper()
	e := EncoderNow()
	call.Deadline = cmp.Or(call.Deadline, time.Minute)
	e.Encode(call, d)
	return codec.Decode(call, Say(t, c, &e))
}

// Say sends the command that was encoded.
func Say(t *testing.T, c Client, e *codec.Encoder) dial.Reply {
	t.Helper()
	replies, err := c.Raw.Ask(slices.Concat(append(e.Parts, e.Out)...), 1)
	if err != nil {
		t.Fatal(err)
	}
	e.Begin()
	r, _ := dial.Cut(replies)
	return r
}

// Near allows for the time between two commands. Replies of scripts go through
// Lua numbers, which round large TTLs.
func Near(a, b int64) bool {
	if a < 0 || b < 0 {
		return a == b
	}
	return max(a, b)-min(a, b) < 20_000
}

func LockSwap(key, token string) redlock.Swap {
	return redlock.Swap{Key: []byte(key), Absent: redlock.Leaf{Effect: redlock.Set, Value: []byte(token), TTL: 30_000}}
}

func UnlockSwap(key, token string) redlock.Swap {
	return redlock.Swap{Key: []byte(key), Token: []byte(token), HasToken: true, Mine: redlock.Leaf{Effect: redlock.Delete}}
}

func ExtendSwap(key, token string) redlock.Swap {
	return redlock.Swap{Key: []byte(key), Token: []byte(token), HasToken: true, Guarded: true, Mine: redlock.Leaf{Effect: redlock.Expire, TTL: 30_000}}
}

// TwoKeys is a change of a and b where neither exists, or both hold a token.
func TwoKeys(token string, absent, mine redlock.Leaf) redlock.Swap {
	look := redlock.Leaf{Effect: redlock.Learn}
	return redlock.Swap{Key: []byte("a"), Token: []byte(token), HasToken: true, Absent: absent, Mine: mine, Other: look, Wrong: look,
		And: []redlock.Part{{Key: []byte("b"), Token: []byte(token), HasToken: true, Absent: absent, Mine: mine}}}
}
