package codec_test

import (
	"testing"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/mastertest"
)

func TestRenewalSkipsACopyBelowItsFloor(t *testing.T) {
	t.Parallel()
	client := mastertest.ClientOf(t, realredis.Run(t))
	d := mastertest.DialectOf(t, client)
	const hour = 3600_000
	extend, read := mastertest.ExtendSwap("a", "t"), redlock.Swap{Key: []byte("a")}
	extend.Mine.TTL = 3 * hour
	for _, floor := range []int64{hour / 2, 2 * hour} {
		mastertest.Do(t, client, "SET", "a", "t", "EX", "3600")
		before := mastertest.Exchange(t, client, d, &redlock.Call{Table: &read}).End
		call := &redlock.Call{Table: &extend, Floor: floor}
		a := mastertest.Exchange(t, client, d, call)
		want := before
		if floor < hour {
			want = call.EndOf(3 * hour)
		}
		after := mastertest.Exchange(t, client, d, &redlock.Call{Table: &read}).End
		if !a.Mine || a.Applied != (floor < hour) || a.Applied && a.End != before || after != want {
			t.Errorf("floor %d: got %+v and expiry %d, want %d after %d", floor, a, after, want, before)
		}
	}
}
