package mastertest

import (
	"fmt"
	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/replica"
	"testing"
	"time"
)

func WholeHours(ttl int64) int64 {
	if redlock.IsForever(ttl) {
		return -1
	}
	return (ttl + HourMillis/2) / HourMillis
}

// PlantFreeze freezes a key on one server for two hours, with further fields.
func PlantFreeze(t *testing.T, c Client, key string, fields ...string) {
	t.Helper()
	Do(t, c, append([]string{"HSET", key, "promised", replica.BareFreeze.Promised.String()}, fields...)...)
	Do(t, c, "EXPIRE", key, "7200")
}

// FrozenCopy returns the fields of a frozen lock that lasts an hour.
func FrozenCopy(token, tag string) []string {
	return []string{"copy", token, "tag", tag, "ends", fmt.Sprint(time.Now().UnixMilli() + HourMillis)}
}

// DescribeCopy spells a copy with its TTLs in whole hours.
func DescribeCopy(c *replica.Copy) string {
	switch {
	case c == nil || c.Kind == redlock.Absent:
		return "nothing"
	case c.Record == nil:
		return fmt.Sprintf("%s/%v %dh", c.Value, c.Tag, WholeHours(c.TTL))
	case c.Owned:
		return fmt.Sprintf("owned %dh with %s", WholeHours(c.TTL), DescribeCopy(c.Frozen))
	}
	return fmt.Sprintf("frozen %dh with %s", WholeHours(c.TTL), DescribeCopy(c.Frozen))
}

// HourMillis is the unit of the TTLs that tests compare.
const HourMillis = 3_600_000

// Scanner reads database 0 of a server until the test ends.
func Scanner(t *testing.T, s *realredis.Server, quorum string) *replica.ScanConn {
	t.Helper()
	c, err := replica.Dial(t.Context(), &dial.Addr{Address: s.Addr}, 0, quorum, "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Release)
	return c
}
