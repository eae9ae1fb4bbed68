package masters

import (
	"context"

	"github.com/redis/rueidis"

	"redlock-proxy/internal/dial"
	"redlock-proxy/redlock/membership"
)

// A master may refuse to store anything new, because its memory is full (OOM), or
// to change anything, because it can not save a snapshot (MISCONF) or lacks
// replicas (NOREPLICAS). It has no vote on that, as it answers with an error; on
// everything else it votes as before, so that locks that are held can still be
// extended and released when only memory is missing.

// writes is what a master refuses at present, in Redis's own words; empty if it
// does not.
type writes struct {
	create string // new keys
	change string // any change, a release and an extend too
}

// cause is what follows for locks.
func (w writes) cause() (c membership.Cause, words, reason string) {
	switch {
	case w.change != "":
		return membership.RefusesWrites, w.change, "it rejects new locks, extends and releases: " + w.change
	case w.create != "":
		return membership.RefusesLocks, w.create, "it rejects new locks: " + w.create
	}
	return membership.NoCause, "", ""
}

// tryWrites asks the master for a new key and for a change of one, in such a way
// that nothing is left: there is no such key, and none is made.
func (u *upstream) tryWrites(conn *masterConn) {
	key := membership.OwnKey(u.config.Name, "try")
	results := conn.client.DoMulti(context.Background(),
		conn.client.B().Arbitrary("SET", key, "", "XX", "PX", "1").Build(),
		conn.client.B().Arbitrary("PEXPIRE", key, "1").Build())
	if results[0].NonRedisError() != nil || results[1].NonRedisError() != nil {
		return // the connection is lost
	}
	now := writes{create: refusalOf(results[0].Error()), change: refusalOf(results[1].Error())}
	u.mu.Lock()
	news := u.refuses != now
	u.refuses = now
	u.mu.Unlock()
	if news {
		u.changed()
	}
}

// refusalOf is what a server said that refused a command, empty if it did not.
func refusalOf(err error) string {
	if err == nil || rueidis.IsRedisNil(err) {
		return ""
	}
	return dial.Sentence(err.Error())
}
