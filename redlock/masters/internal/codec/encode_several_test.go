package codec_test

import (
	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/masters/internal/mastertest"
	"testing"
	"time"
)

func TestSeveralKeysAreNotChangedAfterTheDeadline(t *testing.T) {
	c := mastertest.ClientOf(t, realredis.Run(t))
	d := mastertest.DialectOf(t, c)
	mastertest.Do(t, c, "MSET", "a", "t", "b", "t")
	e := mastertest.EncoderNow()
	run := func(deadline time.Duration) redlock.Answer {
		s := mastertest.TwoKeys("t", redlock.Leaf{}, redlock.Leaf{Effect: redlock.Delete})
		call := &redlock.Call{Table: &s, Deadline: deadline}
		e.Encode(call, d)
		a := codec.Decode(call, mastertest.Say(t, c, &e))
		return a
	}
	if a := run(-time.Second); a.Status != redlock.Failed || a.Reason != redlock.ReasonTooLate {
		t.Errorf("late: %+v", a)
	}
	if a := run(time.Minute); !a.Applied || !a.Mine {
		t.Errorf("in time: %+v", a)
	}
}

func TestSeveralKeysOfWhichOneMayNotBeTouchedAreLeftAlone(t *testing.T) {
	s := realredis.Run(t)
	admin := mastertest.ClientOf(t, s)
	mastertest.Do(t, admin, "ACL", "SETUSER", "limited", "on", ">pw", "+@all", "~a")
	limited := mastertest.ClientOf(t, s)
	if _, err := limited.Raw.Do([]string{"AUTH", "limited", "pw"}); err != nil {
		t.Fatal(err)
	}
	swap := mastertest.TwoKeys("t", redlock.Leaf{Effect: redlock.Set, Value: []byte("t"), TTL: 10_000}, redlock.Leaf{})
	a := mastertest.Exchange(t, limited, mastertest.DialectOf(t, admin), &redlock.Call{Table: &swap})
	if a.Status != redlock.Failed || dial.ErrorCode(a.Reason) != "NOPERM" {
		t.Errorf("got %+v", a)
	}
	if n, _ := mastertest.Do(t, admin, "EXISTS", "a", "b").AsInt64(); n != 0 {
		t.Errorf("%d keys were created", n)
	}
}
