package proxy

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/proxy/internal/status"
	"redlock-proxy/redlock"
)

// recordGrants records n delivered grants without running them on the masters.
func recordGrants(s *Server, n int, ttl int64) {
	c := status.Command{Client: connect(s), Read: time.Now(), Ops: make([]redlock.Op, 1), Outs: []redlock.Outcome{{Applied: true}}}
	for i := range n {
		c.Ops[0].Swap = redlock.Swap{Key: []byte(strconv.Itoa(i)), Absent: redlock.Leaf{Effect: redlock.Set, Value: []byte("t"), TTL: ttl}}
		s.journal.Replying(&c, c.Read)
	}
}

func TestExpiredLockCannotBeExtendedAfterManyGrants(t *testing.T) {
	keepStory(t, func(t *testing.T, s *Server) {
		c := newKeeper(t, s)
		c.say("SET lock a NX PX 1000", "+OK")
		recordGrants(s, 50_000, 60_000)
		time.Sleep(1010 * time.Millisecond)
		c.say("SET lock a IFEQ a PX 1000", "$-1")
	})
}

func TestHolderOfLongLockIsKnownAfterManyGrants(t *testing.T) {
	keepStory(t, func(t *testing.T, s *Server) {
		c := newKeeper(t, s)
		c.say("CLIENT SETNAME nightly", "+OK")
		c.say("SET lock a NX PX 3600000", "+OK")
		recordGrants(s, 200_000, 1000)
		if got, _ := say(t, s, connect(s), "REDLOCK LOCKS"); !strings.Contains(got, "nightly") {
			t.Errorf("the holder is missing:\n%s", got)
		}
	})
}
