package codec_test

import (
	"bytes"
	"testing"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/mastertest"
	"redlock-proxy/redlock/register/acceptor"
)

func TestMasterWithholdsALargeValueAndChangesNothing(t *testing.T) {
	c := mastertest.ClientOf(t, realredis.Run(t))
	d := mastertest.DialectOf(t, c)
	value, key := bytes.Repeat([]byte("x"), 2*redlock.LargeValue+1), []byte("a")
	acquire := mastertest.LockSwap("a", "token")
	acquire.Absent.ID = 64
	step := func(kind acceptor.Kind, time int64) *acceptor.Step {
		return &acceptor.Step{Kind: kind, Ballot: acceptor.Ballot{Time: time}, Life: 60_000, Freezes: true}
	}
	for name, test := range map[string]struct {
		swap redlock.Swap
		step *acceptor.Step
	}{
		"read":    {swap: redlock.Swap{Key: key}},
		"expire":  {swap: redlock.Swap{Key: key, Other: redlock.Leaf{Effect: redlock.Expire, TTL: 900_000}}},
		"acquire": {swap: acquire},
		"release": {swap: mastertest.UnlockSwap("a", "token")},
		"several": {swap: mastertest.TwoKeys("token", redlock.Leaf{}, redlock.Leaf{Effect: redlock.Delete})},
		"prepare": {redlock.Swap{Key: key}, step(acceptor.Prepare, 1)},
	} {
		mastertest.Do(t, c, "SET", "a", string(value), "PXAT", "4000000000000")
		call := &redlock.Call{Table: &test.swap, Step: test.step}
		if a := mastertest.Exchange(t, c, d, call); a.Withheld != len(value) || a.Applied || a.Mine || a.Before.Value != nil {
			t.Errorf("%s: got %d bytes withheld, %d shown and Applied %v, want only %d withheld", name, a.Withheld, len(a.Before.Value), a.Applied, len(value))
		}
		call.Whole = true
		a := mastertest.Exchange(t, c, d, call)
		if a.Step != nil {
			a.Before.Value = a.Step.Copies[0].Token
		}
		if a.Withheld != 0 || !bytes.Equal(a.Before.Value, value) {
			t.Errorf("%s, whole: got %d bytes withheld and %d shown, want the value", name, a.Withheld, len(a.Before.Value))
		}
	}

	accept := step(acceptor.Accept, 2)
	accept.Value = value
	mastertest.Exchange(t, c, d, &redlock.Call{Table: &redlock.Swap{Key: []byte("group")}, Step: accept})
	if a := mastertest.Exchange(t, c, d, &redlock.Call{Table: &redlock.Swap{Key: []byte("group")}, Step: step(acceptor.Read, 0)}); a.Withheld != len(value) {
		t.Errorf("record: got %d bytes withheld, want %d", a.Withheld, len(value))
	}
	census := &acceptor.Step{Kind: acceptor.Read, Freezes: true, OmitsValue: true}
	a := mastertest.Exchange(t, c, d, &redlock.Call{Table: &redlock.Swap{Key: []byte("group")}, Step: census})
	if a.Step == nil || !a.Step.Done || a.Step.Accepted != accept.Ballot || a.Step.Promised != accept.Ballot || len(a.Step.Value) > 0 {
		t.Errorf("read without the value: got %.200v, want only the ballots", a)
	}
	mastertest.Do(t, c, "SET", "a", string(value), "PXAT", "4000000000000")
	for _, state := range []string{"plain", "frozen"} {
		a = mastertest.Exchange(t, c, d, &redlock.Call{Table: &redlock.Swap{Key: key}, Step: census})
		if a.Step == nil || len(a.Step.Copies) != 1 || len(a.Step.Copies[0].Token) > 0 {
			t.Errorf("read of a %s copy without its token: got %.200v", state, a)
		}
		mastertest.Exchange(t, c, d, &redlock.Call{Table: &redlock.Swap{Key: key}, Step: step(acceptor.Prepare, 3), Whole: true})
	}
}

func TestEncoderDoesNotCopyALargeValue(t *testing.T) {
	c := mastertest.ClientOf(t, realredis.Run(t))
	swap := mastertest.LockSwap("a", string(make([]byte, 1<<20)))
	swap.Absent.ID = 64
	e := mastertest.EncoderNow()
	e.Encode(&redlock.Call{Table: &swap}, mastertest.DialectOf(t, c))
	if len(e.Parts) != 2 || &e.Parts[1][0] != &swap.Absent.Value[0] {
		t.Errorf("got %d parts and %d further bytes, want the table's own value as the second part", len(e.Parts), len(e.Out))
	}
}
