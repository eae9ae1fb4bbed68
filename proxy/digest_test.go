package proxy

import (
	"testing"

	"redlock-proxy/redlock/keyspace"
)

// Redis 8.8 sends the old value and then the error, which shifts all later replies.
func TestMalformedDigestWithGetHasOneReply(t *testing.T) {
	const rejected = "-" + keyspace.BadDigest
	inBothStages(t, func(t *testing.T, addr string) {
		c := dialReal(t, addr)
		wantReplies(t, c, "SET absent v IFDEQ x GET → $-1", "SET lock 1 NX EX 600 → +OK", "INCR counter → :1")
		for _, key := range []string{"lock", "counter"} {
			wantReplies(t, c, "SET "+key+" v IFDEQ x GET → "+rejected, "PING → +PONG",
				"MULTI → +OK", "SET "+key+" v GET IFDNE x → +QUEUED", "PING → +QUEUED", "EXEC → *2\r\n"+rejected+"\r\n+PONG",
				`EVAL "return redis.call('set',KEYS[1],'v','ifdeq','x','get')" 1 `+key+" → "+rejected,
				"GET "+key+" → $1\r\n1")
		}
	})
}
