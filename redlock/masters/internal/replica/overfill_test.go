package replica_test

import (
	"strconv"
	"strings"
	"testing"

	"redlock-proxy/redlock/masters/internal/mastertest"
	"redlock-proxy/redlock/masters/internal/replica"
)

func TestOverfillIsBounded(t *testing.T) {
	t.Parallel()
	const limit, valueBytes = 10 << 20, 100 << 10
	_, w := leasedMaster(t)
	mastertest.Do(t, w.Client, "CONFIG", "SET", "maxmemory", strconv.Itoa(limit))
	stored := 0
	fill := func(g replica.Guard) (err error) {
		for ; err == nil && stored < 2*limit; stored += valueBytes {
			lock := replica.Merged{Key: strconv.Itoa(stored), Value: strings.Repeat("x", valueBytes), TTL: 600_000}
			_, err = w.Store(t.Context(), g, replica.KeepExisting, []replica.Merged{lock})
		}
		return err
	}
	for _, tt := range []struct {
		overfills bool
		want      int
	}{{false, limit}, {true, limit*1.1 + 4<<20}} {
		if err := fill(replica.Guard{Overfills: tt.overfills}); err == nil || !strings.Contains(err.Error(), "OOM") {
			t.Fatalf("Overfills %v: got %v, want OOM", tt.overfills, err)
		}
		info, _ := mastertest.Do(t, w.Client, "INFO", "memory").ToString()
		if used, _ := strconv.Atoi(replica.ParseInfo(info)["used_memory"]); used < tt.want-1<<20 || used > tt.want+2*valueBytes {
			t.Errorf("Overfills %v: the master uses %d bytes, want about %d", tt.overfills, used, tt.want)
		}
	}
	wantError(t, "fence floor", w.SetFenceFloor(t.Context(), 7), nil)
	wantError(t, "watermark", w.RaiseHorizon(t.Context(), 1000), nil)
	wantError(t, "lease", w.RenewLease(t.Context(), firstAttempt.Marker, replica.Progress{}), nil)
}
