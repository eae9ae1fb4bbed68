package resync

import (
	"context"
	"errors"
	"fmt"
	"redlock-proxy/internal/timing"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/masters/internal/mastertest"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/redlock/masters/internal/task"
	"redlock-proxy/redlock/membership"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func (m *master) lock(key, token string) {
	mastertest.Do(m.t, m.client, "SET", key, token, "EX", "3600")
}

func (m *master) abstain(key string) {
	mastertest.PlantFreeze(m.t, m.client, key, mastertest.FrozenCopy("earlier", codec.PlaceholderTag.String())...)
}

// wantKeys compares what a master holds with descriptions by describe.
func (m *master) wantKeys(want map[string]string) {
	m.t.Helper()
	scanner := m.scanner()
	for key := range want {
		if got := describe(m.t, scanner, key); got != want[key] {
			m.t.Errorf("%s: got %s, want %s", key, got, want[key])
		}
	}
}

func TestResyncRemovesWhatNoSourceHolds(t *testing.T) {
	t.Parallel()
	m := startMasters(t)
	for _, key := range []string{"released", "replaced", "held"} {
		m[2].lock(key, "a")
	}
	m[0].lock("replaced", "b")
	m[1].lock("held", "a")
	m[2].abstain("decided")
	mastertest.PlantFreeze(t, m[2].client, "frozen", mastertest.FrozenCopy("a", "7")...)
	mastertest.Do(t, m[2].client, "SET", "foreign", "a")
	if err := Run(t.Context(), jobFor(m[2], m[:2])); err != nil {
		t.Fatal(err)
	}
	m[2].wantKeys(map[string]string{
		"released": "nothing", "replaced": "b/0 1h", "held": "a/0 1h", "foreign": "a/0 -1h",
		"decided": "frozen 2h with nothing", "frozen": "frozen 2h with nothing",
	})
}

// atFirstCopy is a target that runs a function after the sweep, before it receives any key.
type atFirstCopy struct {
	*master
	run func()
}

func (m atFirstCopy) RaiseHorizon(ctx context.Context, ttl int64) error {
	m.run()
	return m.master.RaiseHorizon(ctx, ttl)
}

func TestPlaceholdersMarkOnlyDisputes(t *testing.T) {
	t.Parallel()
	m := startMasters(t)
	for _, key := range []string{"disputed", "missed release", "earlier placeholder", "foreign"} {
		m[0].lock(key, "a")
	}
	m[1].lock("disputed", "b")
	m[2].lock("disputed", "a")
	m[2].abstain("earlier placeholder")
	mastertest.Do(t, m[2].client, "SET", "foreign", "b")
	j, tidied := jobFor(m[2], m[:2]), make(chan string, 16)
	j.To = atFirstCopy{m[2], sync.OnceFunc(func() { m[2].lock("missed release", "b") })}
	j.Tidy = func(key []byte) { tidied <- string(key) }
	if err := Run(t.Context(), j); err != nil {
		t.Fatal(err)
	}
	m[2].wantKeys(map[string]string{"missed release": "a/0 1h", "disputed": "frozen 1h with " + marker + "/2 1h", "earlier placeholder": "frozen 2h with " + marker + "/2 1h"})
	for left := []string{"disputed", "earlier placeholder", "foreign"}; len(left) > 0; {
		select {
		case key := <-tidied:
			left = slices.DeleteFunc(left, func(k string) bool { return k == key })
		case <-time.After(time.Minute):
			t.Fatalf("the placeholders at %q were not passed to Tidy", left)
		}
	}
}

// The target's conflicting lock is released between the two writes of resyncer.write.
func TestConflictThatEndsFreezesNothing(t *testing.T) {
	t.Parallel()
	m := startMasters(t)
	m[0].lock("lock", "a")
	m[2].lock("lock", "b")
	j := jobFor(m[2], m[:2])
	j.To = releasesConflicts{m[2]}
	if err := Run(t.Context(), j); err != nil {
		t.Fatal(err)
	}
	m[2].wantKeys(map[string]string{"lock": "a/0 1h"})
}

// releasesConflicts is a target that deletes each key as soon as it has reported a conflict there.
type releasesConflicts struct{ *master }

func (m releasesConflicts) IO() replica.IO { return m }

func (m releasesConflicts) Store(ctx context.Context, g replica.Guard, mode replica.CopyMode, keys []replica.Merged) ([]string, error) {
	conflicts, err := m.master.Store(ctx, g, mode, keys)
	for _, key := range conflicts {
		mastertest.Do(m.t, m.client, "DEL", key)
	}
	return conflicts, err
}

func TestResyncChangesNothingWithoutItsGuard(t *testing.T) {
	t.Parallel()
	m := startMasters(t)
	m[0].lock("held", "a")
	m[2].lock("released", "a")
	for want, command := range map[error][]string{
		replica.ErrAdmitted: {"SET", membership.RecordKey(quorum), "admitted"},
		replica.ErrUnmarked: {"DEL", marker},
	} {
		j := jobFor(m[2], m[:2])
		mastertest.Do(t, m[2].client, command...)
		if err := Run(t.Context(), j); !errors.Is(err, want) {
			t.Errorf("after %q: got %v, want %v", command, err, want)
		}
		m[2].wantKeys(map[string]string{"held": "nothing", "released": "a/0 1h"})
	}
}

func TestSweepFreesAFullMaster(t *testing.T) {
	t.Parallel()
	m := startMasters(t)
	j := jobFor(m[2], m[:2])
	for i := range 3 * maxUnchecked >> 20 { // more than may wait for a check
		m[2].lock(fmt.Sprint("released-", i), strings.Repeat("x", 1<<20))
	}
	m[2].server.Must("CONFIG SET maxmemory 8mb")
	if _, err := m[2].TakeLease(t.Context(), j.guard(), time.Second); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(m[2].RenewLease(t.Context(), marker, replica.Progress{}), Run(t.Context(), j)); err != nil {
		t.Fatal(err)
	}
	if got := m[2].server.Must("KEYS released-*"); got != "*0" {
		t.Errorf("KEYS: got %s, want none", got)
	}
}

func TestOnlyGrantsOfTheFirstReadCount(t *testing.T) {
	t.Parallel()
	m := startMasters(t)
	x := &resyncer{Job: jobFor(m[2], m[:2]), scanners: []replica.Scanner{m[0].scanner(), m[1].scanner()}}
	p := pass{grants: newFirstRead()}
	for _, read := range []struct {
		first, second string
		disputed      bool
		copies        int
	}{{"a", "b", true, 2}, {"b", "a", true, 2}, {"c", "b", false, 1}, {"c", "d", false, 0}} {
		m[0].lock("lock", read.first)
		m[1].lock("lock", read.second)
		keys, err := x.read(p, []string{"lock"})
		if err != nil {
			t.Fatal(err)
		}
		if f := &keys[0]; f.InDispute() != read.disputed || f.Copies != read.copies {
			t.Errorf("%+v: got %d copies, disputed: %v", read, f.Copies, f.InDispute())
		}
	}
}

// A clock that went back leaves such TTLs. The next resync would copy them to a majority.
func TestResyncShortensCopiesThatOutliveEverySource(t *testing.T) {
	t.Parallel()
	m := startMasters(t)
	plant := func(on *master, hours int64) {
		ends := fmt.Sprint(time.Now().UnixMilli() + hours*mastertest.HourMillis)
		for key, value := range map[string]string{"granted": "a", codec.CompanionKey(quorum, "granted"): "7", "library": "a"} {
			mastertest.Do(t, on.client, "SET", key, value, "PXAT", ends)
		}
		mastertest.PlantFreeze(t, on.client, "frozen", "copy", "a", "tag", "7", "ends", ends)
		mastertest.Do(t, on.client, "PEXPIREAT", "frozen", ends)
	}
	for i, hours := range []int64{1, 2, 9} {
		plant(m[i], hours)
	}
	if err := Run(t.Context(), jobFor(m[2], m[:2])); err != nil {
		t.Fatal(err)
	}
	m[2].wantKeys(map[string]string{"granted": "a/7 2h", "frozen": "frozen 9h with a/7 2h", "library": "a/0 9h"})
}

// Tidy needs two rounds to remove the copies of an adopted lock.
func TestResyncWaitsForTidyWithALongOpTimeout(t *testing.T) {
	t.Parallel()
	m := startMasters(t)
	m[0].lock("lock", "a")
	m[1].lock("lock", "b")
	j, clock := jobFor(m[2], m[:2]), new(skippingClock)
	j.Times, j.Clock, j.Tasks = timing.For(5*time.Second), clock, skippingTasks{j.Tasks, clock}
	clock.Clock = m[2].Clock
	began := clock.Now()
	j.Meter = onDispute{run: func() {
		if clock.Now()-began > 3*j.Times.RoundsEnd() {
			mastertest.Do(t, m[1].client, "DEL", "lock")
		}
	}}
	if err := Run(t.Context(), j); err != nil {
		t.Fatal(err)
	}
	m[2].wantKeys(map[string]string{"lock": "a/0 1h"})
}

// onDispute is an [Observer] that runs a function before unresolved keys are read again.
type onDispute struct {
	unobserved
	run func()
}

func (o onDispute) Differ([]string) { o.run() }

// skippingClock advances only when a [skippingTasks] sleeps.
type skippingClock struct {
	redlock.Clock
	now atomic.Int64
}

func (c *skippingClock) Now() time.Duration { return time.Duration(c.now.Load()) }

// skippingTasks sleeps for at least a quarter of a second, which takes no real time.
type skippingTasks struct {
	task.Scheduler
	clock *skippingClock
}

func (s skippingTasks) Sleep(ctx context.Context, d time.Duration) error {
	s.clock.now.Add(int64(max(d, time.Second/4)))
	return ctx.Err()
}
