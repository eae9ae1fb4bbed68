package masters

import (
	"fmt"
	"testing"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/membership"
)

// plantKeys stores n keys for an hour. Their names are a prefix and a number.
func plantKeys(t *testing.T, c testClient, prefix string, n int) {
	t.Helper()
	const script = "for i = 1, ARGV[2] do redis.call('SET', ARGV[1] .. i, '', 'EXAT', 4000000000) end return 0"
	if err := do(t, c, "EVAL", script, "0", prefix, fmt.Sprint(n)).Error(); err != nil {
		t.Fatal(err)
	}
}

// inspectedMaster returns the only master of a database, after counting its keys.
func inspectedMaster(t *testing.T, c *Cluster, db int) *upstream {
	t.Helper()
	d, err := c.database(db)
	if err != nil {
		t.Fatal(err)
	}
	realredis.Await(t, "a quorum", d.quorum.Ready)
	u := d.reconciler.ups[0]
	if err := u.countKeys(u.snapshot().conn); err != nil {
		t.Fatal(err)
	}
	return u
}

var tracePrefix = membership.OwnKey("redlock", codec.TracePrefix)

func TestTracesAreNotCountedAsKeysOnRedis(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ locks, traces, margin int }{
		{0, 1, 0}, {0, 5000, 0}, {3, 2, 0}, {3, 700, 0},
		{4000, 0, 0}, {4000, 8000, 1600}, // the sample depends on the server's hash seed
	} {
		t.Run(fmt.Sprintf("%d locks and %d traces", tt.locks, tt.traces), func(t *testing.T) {
			t.Parallel()
			server := realredis.Run(t)
			c, client := openCluster(t, server), clientOf(t, server)
			awaitVoters(t, c, "1", "")
			do(t, client, "SET", readyKey, "no")
			plantKeys(t, client, tracePrefix, tt.traces)
			plantKeys(t, client, codec.CompanionKey("redlock", "lock"), tt.locks)
			plantKeys(t, client, "lock", tt.locks)
			var got int
			realredis.Await(t, "a right count", func() bool { // an earlier inspection may still be running
				got = int(inspectedMaster(t, c, 0).report().Keys[0])
				return max(got-tt.locks, tt.locks-got) <= tt.margin+tt.locks/1000
			})
			if keys, err := c.Keys(t.Context(), 0, KeyFilter{}); err != nil || len(keys) != tt.locks {
				t.Errorf("got a list of %d keys, %v; want %d", len(keys), err, tt.locks)
			}
		})
	}
}

func TestKeyAmongManyTracesIsNotOverlooked(t *testing.T) {
	t.Parallel()
	server := realredis.Run(t)
	c, client := openCluster(t, server), clientOf(t, server)
	awaitVoters(t, c, "1", "")
	plantKeys(t, client, tracePrefix, 50_000)
	plantKeys(t, client, "foreign", 1)
	realredis.Await(t, "a database that is not empty", func() bool {
		inspectedMaster(t, c, 0)
		return !c.databases[0].reconciler.roster().isEmpty()
	})
}

func TestSampleReportsEachExpiringTraceOnceOnRedis(t *testing.T) {
	t.Parallel()
	client := clientOf(t, realredis.Run(t))
	// A period of a century makes the result independent of the time that the test takes.
	const century = 100 * 365 * 24 * hourMillis
	for name, expiry := range map[string]int64{"a:1": century, "a:mark": century - 1, "a:long": century + 1} {
		do(t, client, "SET", tracePrefix+name, "", "PXAT", fmt.Sprint(expiry))
	}
	do(t, client, "SET", "lock", "", "PXAT", fmt.Sprint(century))
	for through, want := range map[int64]int64{0: 2, century - 1: 1, century: 0} {
		reply, _ := do(t, client, "EVAL", codec.WithGrants("redlock", sampleScript), "0",
			membership.OwnKeys, codec.TracePrefix, fmt.Sprint(century), fmt.Sprint(through)).AsIntSlice()
		if got := parseSample(reply); got.expiring != want || got.through != century {
			t.Errorf("after %d: got %+v, want %d expiring traces", through, got, want)
		}
	}
}

func TestExpiredTracesAreNotCountedAsLocks(t *testing.T) {
	var first, other census
	expect := func(step string, total, want int64) {
		t.Helper()
		if got := first.countExpired(total); got != want {
			t.Errorf("%s: got %d expired keys, want %d", step, got, want)
		}
	}
	traces := func(n, through int64) sample {
		return sample{seen: n + 2, clients: 1, tagged: 1, traces: n, expiring: n, through: through, complete: true}
	}
	first.countKeys(traces(10, 3000), 12, 0, &first)
	expect("before the proxy started", 5000, 0)
	expect("the traces", 5010, 0)
	expect("three locks with companions", 5016, 3)

	other.countKeys(traces(7, 6000), 9, 0, &first)
	other.countKeys(traces(7, 6000), 9, 0, &first) // two inspections have overlapped
	expect("some traces of another database", 5020, 3)
	expect("the others, and a lock", 5025, 4)

	first.countKeys(traces(10, 9000), 12, 0, &first)
	expect("a lock after a restart", 2, 1)
}
