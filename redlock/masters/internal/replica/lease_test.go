package replica_test

import (
	"errors"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/mastertest"
	"redlock-proxy/redlock/masters/internal/replica"
	"strconv"
	"testing"
	"time"
)

const leaseIdle = 30 * time.Second

var (
	firstAttempt  = replica.Guard{Marker: "redlock-proxy:{q}:restoring:1"}
	secondAttempt = replica.Guard{Marker: "redlock-proxy:{q}:restoring:2"}
)

// leasedMaster returns a bare master whose lease the first attempt holds.
func leasedMaster(t *testing.T) (*realredis.Server, replica.RedisWriter) {
	server := realredis.Run(t)
	w := replica.RedisWriter{Client: mastertest.ClientOf(t, server), Quorum: "q", Clock: redlock.SystemClock()}
	if _, err := w.TakeLease(t.Context(), firstAttempt, leaseIdle); err != nil {
		t.Fatal(err)
	}
	return server, w
}

func wantError(t *testing.T, step string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: got %v, want %v", step, got, want)
	}
}

func TestLeaseShowsProgressUntilItIsReleased(t *testing.T) {
	t.Parallel()
	server, w := leasedMaster(t)
	progress := replica.Progress{Pages: 7, Note: "half way"}
	wantError(t, "renewal", w.RenewLease(t.Context(), firstAttempt.Marker, progress), nil)
	if got, err := w.TakeLease(t.Context(), secondAttempt, leaseIdle); got != progress || !errors.Is(err, replica.ErrLeased) {
		t.Errorf("second attempt: got %v, %v; want %v, %v", got, err, progress, replica.ErrLeased)
	}
	wantError(t, "release by another attempt", w.ReleaseLease(t.Context(), secondAttempt.Marker), replica.ErrUnmarked)
	wantError(t, "release", w.ReleaseLease(t.Context(), firstAttempt.Marker), nil)
	if got := server.Must("DBSIZE"); got != ":0" {
		t.Errorf("DBSIZE: got %s, but bootstrap needs an empty master", got)
	}
	server.Must("SET redlock-proxy:{q}:record admitted")
	_, err := w.TakeLease(t.Context(), secondAttempt, leaseIdle)
	wantError(t, "attempt on an admitted master", err, replica.ErrAdmitted)
}

func TestTakeoverStopsEveryWriteOfTheEarlierAttempt(t *testing.T) {
	t.Parallel()
	server, w := leasedMaster(t)
	ctx := t.Context()
	server.Must("PEXPIRE " + firstAttempt.Marker + " " + strconv.FormatInt(replica.LeaseLife-leaseIdle.Milliseconds(), 10))
	_, err := w.TakeLease(ctx, secondAttempt, leaseIdle)
	wantError(t, "takeover", err, nil)

	for _, f := range []replica.Merged{{Key: "lock", TTL: 60_000}, {Key: "group", TTL: 60_000, Record: replica.BareFreeze}} {
		keys := []replica.Merged{f}
		for _, mode := range []replica.CopyMode{replica.KeepExisting, replica.Overwrite} {
			_, err := w.Store(ctx, firstAttempt, mode, keys)
			wantError(t, "copy of "+f.Key, err, replica.ErrUnmarked)
		}
		wantError(t, "replacement of "+f.Key, w.Replace(ctx, firstAttempt, keys), replica.ErrUnmarked)
	}
	wantError(t, "removal of a lock", w.DropLocks(ctx, firstAttempt, []replica.Merged{{Key: "lock"}}), replica.ErrUnmarked)
	wantError(t, "removal of a value", w.DropValues(ctx, firstAttempt, []replica.Merged{{Key: "group", Record: replica.BareFreeze}}), replica.ErrUnmarked)
	wantError(t, "renewal", w.RenewLease(ctx, firstAttempt.Marker, replica.Progress{}), replica.ErrUnmarked)
	wantError(t, "release", w.ReleaseLease(ctx, firstAttempt.Marker), replica.ErrUnmarked)
	wantError(t, "renewal by the successor", w.RenewLease(ctx, secondAttempt.Marker, replica.Progress{}), nil)
}
