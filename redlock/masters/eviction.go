package masters

import (
	"context"
	"fmt"
	"strconv"

	"redlock-proxy/redlock/membership"
)

// A master that evicts keys when it is out of memory forgets locks. It is
// warned of when the policy allows it, and once a key was evicted the master's
// vote ends as after a restart: it is resynchronised from the others.

// evictionWarning is what to tell an operator about a server's settings; empty
// if there is nothing.
func evictionWarning(info map[string]string) string {
	policy := info["maxmemory_policy"]
	if policy == "" || policy == "noeviction" || info["maxmemory"] == "0" {
		return ""
	}
	return fmt.Sprintf("maxmemory-policy is %s, so locks can be evicted; set it to noeviction", policy)
}

// ownKeys is a command that counts the keys that proxies keep on a master for long.
func (u *upstream) ownKeys() []string {
	command := []string{"EXISTS"}
	for _, name := range []string{"record", "horizon", "measured", "scrub", "fence", "fence floor"} {
		command = append(command, membership.OwnKey(u.config.Name, name))
	}
	return command
}

// countKeys notes how many keys the master holds, and how many have expired. It ends the
// master's vote if it has evicted some since its connection was opened.
func (u *upstream) countKeys(conn *masterConn) error {
	replies := conn.client.DoMulti(context.Background(), conn.client.B().Arbitrary("INFO", "stats", "keyspace").Build(),
		conn.client.B().Arbitrary(u.ownKeys()...).Build(),
		conn.client.B().Arbitrary("EVAL", withGrants(u.config.Name, sampleScript), "0").Build())
	text, err := replies[0].ToString()
	if err != nil {
		return err
	}
	info := parseInfo(text)
	evicted, err := strconv.ParseInt(info["evicted_keys"], 10, 64)
	if err != nil {
		return err // not told
	}
	own, _ := replies[1].AsInt64()
	sample, _ := replies[2].AsIntSlice()
	keys := int64(0)
	fmt.Sscanf(info[fmt.Sprint("db", u.db)], "keys=%d", &keys) // none: no field
	expired, _ := strconv.ParseInt(info["expired_keys"], 10, 64)
	u.mu.Lock()
	u.keys, u.expired = u.census.update(sample, max(keys-own, 0), expired)
	lost := evicted - conn.facts.evicted
	conn.facts.evicted = evicted
	emptied := keys == 0 && conn.facts.keys > 0 // then it may be for a first start
	if emptied {
		conn.facts.keys = 0
	}
	if lost > 0 && u.conn == conn {
		u.forget(fmt.Sprintf("it has evicted %d keys (set maxmemory-policy noeviction)", lost), u.clock.Now(), 1)
	}
	u.mu.Unlock()
	if lost > 0 || emptied {
		u.changed()
	}
	return nil
}
