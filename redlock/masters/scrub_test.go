package masters

import (
	"strconv"
	"testing"

	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/membership"
)

// pauseScrub gives the scrub's lease to another proxy. A test that makes masters differ needs
// it, or the scrub repairs the difference within seconds.
func pauseScrub(servers ...*realredis.Server) {
	for _, s := range servers {
		s.Must("SET " + membership.OwnKey("redlock", "scrub") + " another PX 600000")
	}
}

// plantLeftover stores a copy with a grant ID, as a proxy does.
func plantLeftover(s *realredis.Server, key, token string) {
	const ends = " EXAT 4000000000"
	s.Must("SET " + membership.OwnKey("redlock", "g:"+key) + " 64" + ends)
	s.Must("SET " + key + " " + token + ends)
}

// TestWhatNobodyKnowsOfIsHealed: a lock that a master has lost unnoticed, and what a
// proxy left that is dead.
func TestWhatNobodyKnowsOfIsHealed(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	awaitVoters(t, openCluster(t, servers...), "123", "")
	awaitVoters(t, openCluster(t, servers...), "123", "") // one of two scrubs
	held := func(key string) (n int) {
		for _, s := range servers {
			if s.Must("GET "+key) == "$5" { // as long as "token"
				n++
			}
		}
		return n
	}
	for i, s := range servers {
		if i > 0 {
			s.Must("SET lock token PX 600000")
		}
	}
	plantLeftover(servers[1], "leftover", "token")
	realredis.Await(t, "all hold the lock, and none what was left", func() bool { return held("lock") == 3 && held("leftover") == 0 })
}

// TestWhatNobodyKnowsOfAGroupIsHealed: the same for values of a register. Where one was
// deleted its record would stay for good, if nobody saw to the master that missed that.
func TestWhatNobodyKnowsOfAGroupIsHealed(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	c := openCluster(t, servers...)
	awaitVoters(t, c, "123", "")
	resume := testenv.Suspend(t, servers[2])
	change(t, c, "kept", "1")
	change(t, c, "deleted", "1")
	change(t, c, "deleted", "")
	c.Close()
	resume()
	awaitVoters(t, openCluster(t, servers...), "123", "")
	for _, s := range servers {
		realredis.Await(t, "the value, and the end of the other one", func() bool {
			left, _ := strconv.Atoi(s.Must("PTTL deleted")[1:])
			return s.Must("HEXISTS kept accepted") == ":1" && 0 < left && left <= 60_000
		})
	}
}
