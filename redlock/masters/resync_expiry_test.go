package masters

import (
	"strconv"
	"testing"

	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/redlock/membership"
)

// A copy that outlives the others leaves its key undecided while a master is down.
func TestResyncAddsNoMarginToTheSameGrant(t *testing.T) {
	t.Parallel()
	c, servers, m := openUnscrubbed(t)
	u := c.databases[0].reconciler.ups[0]
	state := u.snapshot()
	const ttl = 3_600_000
	for key, tt := range map[string]struct {
		tag    codec.Tag
		margin int64
	}{"same": {codec.Tag{ID: 64}, 0}, "fenced": {codec.Tag{ID: 64, Fence: 7}, 0}, "anonymous": {codec.Tag{}, replica.SameMargin}} {
		expiry := func(key string) int64 {
			end, _ := do(t, m[0], "PEXPIRETIME", key).AsInt64()
			return end
		}
		do(t, m[0], "SET", key, "a", "PX", strconv.Itoa(ttl+1000))
		mine := expiry(key)
		servers[0].Must("SET " + membership.OwnKey("redlock", "g:"+key) + " 64 PXAT " + strconv.FormatInt(mine, 10))
		// The new key shows the sources' expiry on the master's clock.
		locks := []replica.Merged{{Key: key, Value: "a", Tag: tt.tag, TTL: ttl}, {Key: key + ":new", Value: "a", Tag: codec.Tag{ID: 64}, TTL: ttl}}
		if _, err := (peer{u, state.conn}).IO().Store(t.Context(), replica.Guard{Record: string(state.record)}, replica.KeepExisting, locks); err != nil {
			t.Fatal(err)
		}
		if got, want := expiry(key), max(mine+1, max(mine, expiry(key+":new"))+tt.margin); got != want {
			t.Errorf("%s: the expiry moved by %d ms, want %d", key, got-mine, want-mine)
		}
	}
}
