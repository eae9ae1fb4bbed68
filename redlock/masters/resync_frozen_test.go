package masters

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"redlock-proxy/internal/stage"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register/acceptor"
	"redlock-proxy/resp/realredis"
)

// given is records.lua for one key of a simulated master. The record's Born is relative.
func (e entry) given(now, micros int64, f *found, bare bool) (entry, bool) {
	if e.held() == acceptor.Foreign || e.held() == acceptor.Text && !bare && !f.freezes {
		return e, false
	}
	r, next := *f.record, entry{owned: e.owned || f.owned}
	r.Born += micros
	if e.record != nil {
		own := *e.record
		own.Born = micros
		r, next.expiry = r.Merge(own), e.expiry
	}
	if !bare {
		next.frozen = e.lock(now)
	}
	if own := next.frozen; f.copies > 0 {
		l := entry{kind: redlock.Text, value: []byte(f.value), expiry: now + f.lockTTL, id: f.tag.id, number: f.tag.fence}
		if own != nil && f.tag.isPlaceholder() {
			l.expiry = max(l.expiry, own.expiry)
		} else if own != nil {
			if string(own.value) != f.value || !own.id.Matches(l.id) {
				return e, false
			}
			if l.expiry = max(l.expiry, own.expiry) + sameMargin; l.number == 0 {
				l.id, l.number = own.id, own.number
			}
		}
		next.frozen = &l
	}
	return next.withRecord(now, &r, f.ttl, false), true
}

// describeCopy spells a copy with its TTLs in whole hours.
func describeCopy(c *copied) string {
	switch {
	case c == nil || c.kind == redlock.Absent:
		return "nothing"
	case c.record == nil:
		return fmt.Sprintf("%s/%v %dh", c.value, c.tag, wholeHours(c.ttl))
	case c.owned:
		return fmt.Sprintf("owned %dh with %s", wholeHours(c.ttl), describeCopy(c.frozen))
	}
	return fmt.Sprintf("frozen %dh with %s", wholeHours(c.ttl), describeCopy(c.frozen))
}

// heldAt describes a key as read.lua shows it.
func heldAt(t *testing.T, u *upstream, key string) (text string) {
	t.Helper()
	err := u.read(t.Context(), false, func(r reader) error {
		return r.copies([]string{key}, wholeValue, func(batch []copied) { text = describeCopy(&batch[0]) })
	})
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestCopiedRecordsLikeRealRedis(t *testing.T) {
	t.Parallel()
	server := realredis.Run(t)
	w := twins{rand.New(rand.NewPCG(3, 4)), t, clientOf(t, server), newStore(), time.Now().UnixMilli()}
	u, key := &upstream{addr: Addr{Address: server.Addr}, clock: redlock.SystemClock()}, twinKeys[1]
	u.config.Name = oddQuorum
	for range 300 {
		if w.IntN(3) == 0 {
			w.plant(key)
		}
		f := found{record: bareFreeze, ttl: w.ttl(), freezes: w.IntN(5) > 0}
		if f.owned = f.freezes && w.IntN(4) == 0; f.freezes && w.IntN(2) == 0 {
			f.addLock(&copied{value: fmt.Sprint(w.IntN(2)), tag: tag{redlock.GrantID(w.IntN(4)), w.Int64N(2)}, ttl: w.ttl()})
		}
		mode := []copyMode{keepExisting, keepExisting, fillEmpty}[w.IntN(3)]
		command := serverIO{&peer{u: u}}.appendRecord([]string{"EVAL", withGrants(oddQuorum, recordsScript), "2", "record", key, string(mode)}, &f)
		conflicts, err := do(t, w.server, command...).AsIntSlice()
		next, ok := w.store.entries[key].given(w.now, 0, &f, mode != keepExisting)
		w.store.entries[key] = next
		want := storeReader{w.store, w.now}.copyAt(key, wholeValue)
		if got := heldAt(t, u, key); err != nil || ok != (len(conflicts) == 0) || got != describeCopy(&want) {
			t.Fatalf("%+v in mode %q: got %s, conflicts %v, %v; want %s, %v", f, mode, got, conflicts, err, describeCopy(&want), ok)
		}
	}
}

// plantFreeze freezes a key on one server for two hours, with further fields.
func plantFreeze(t *testing.T, c testClient, key string, fields ...string) {
	t.Helper()
	do(t, c, append([]string{"HSET", key, "promised", bareFreeze.Promised.String()}, fields...)...)
	do(t, c, "EXPIRE", key, "7200")
}

// frozenCopy returns the fields of a frozen lock that lasts an hour.
func frozenCopy(token, tag string) []string {
	return []string{"copy", token, "tag", tag, "ends", fmt.Sprint(time.Now().UnixMilli() + hourMillis)}
}

// openUnscrubbed returns three masters of format 4 whose scrub lease is taken.
func openUnscrubbed(t *testing.T) (c *Cluster, servers []*realredis.Server, direct []testClient) {
	t.Helper()
	servers = startServers(t, 3)
	c = openAt(t, stage.Unified, servers...)
	awaitVoters(t, c, "123", "")
	pauseScrub(servers...)
	for _, s := range servers {
		direct = append(direct, clientOf(t, s))
	}
	return c, servers, direct
}

func TestResyncCopiesFrozenKeys(t *testing.T) {
	t.Parallel()
	c, _, m := openUnscrubbed(t)
	for _, source := range m[:2] {
		plantFreeze(t, source, "{g}frozen", frozenCopy("a", "7 9")...)
		plantFreeze(t, source, "{g}owned", "owned", "1")
	}
	do(t, m[0], "SET", "{g}mixed", "b", "EX", "3600")
	plantFreeze(t, m[1], "{g}mixed")
	do(t, m[2], "FLUSHALL")
	realredis.Await(t, "the master is readmitted", func() bool {
		return do(t, m[2], "GET", "redlock-proxy:{redlock}:record").Error() == nil
	})
	for key, want := range map[string]string{
		"{g}frozen": "frozen 2h with a/7 9 1h", "{g}owned": "owned 2h with nothing", "{g}mixed": "frozen 2h with b/0 1h",
	} {
		if got := heldAt(t, c.databases[0].reconciler.ups[2], key); got != want {
			t.Errorf("%s: got %s, want %s", key, got, want)
		}
	}
}

func TestResyncAbstainsOnADisputedKey(t *testing.T) {
	t.Parallel()
	c, _, m := openUnscrubbed(t)
	do(t, m[0], "SET", "lock", "a", "EX", "3600")
	do(t, m[1], "SET", "lock", "b", "EX", "7200")
	do(t, m[2], "FLUSHALL")
	realredis.Await(t, "the master is readmitted", func() bool {
		return do(t, m[2], "GET", "redlock-proxy:{redlock}:record").Error() == nil
	})
	if got := heldAt(t, c.databases[0].reconciler.ups[2], "lock"); !strings.HasSuffix(got, fmt.Sprintf("/%v 2h", placeholderTag)) {
		t.Errorf("got %s, want a placeholder for two hours", got)
	}
}

// withResyncer calls f with a resync of the third master, which has kept its data.
func withResyncer(t *testing.T, c *Cluster, f func(ctx context.Context, x *resyncer) error) {
	t.Helper()
	s := c.databases[0].reconciler
	var peers []peer
	for _, u := range s.ups {
		conn, _ := u.connection()
		peers = append(peers, peer{u, conn})
	}
	r := &restoration{marker: "redlock-proxy:{redlock}:restoring:test"}
	if err := peers[2].io().setMarker(t.Context(), r.marker, hourMillis); err != nil {
		t.Fatal(err)
	}
	err := withScanners(t.Context(), peers[:2], func(scanners []scanner) error {
		return f(t.Context(), &resyncer{s: s, r: r, to: peers[2], sources: peers[:2], scanners: scanners, meter: newMeter(s, r, peers[2], peers[:2])})
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestResyncOfAMasterThatKeptFrozenKeys(t *testing.T) {
	t.Parallel()
	c, _, m := openUnscrubbed(t)
	s, ballot := c.databases[0].reconciler, bareFreeze.Promised.String()
	var tidied sync.Map
	s.tidy = func(key []byte) { tidied.Store(string(key), nil) }
	do(t, m[0], "SET", "{g}orphan", "a", "EX", "3600")
	plantFreeze(t, m[1], "{g}orphan", "owned", "1")
	do(t, m[0], "SET", "lock", "b", "EX", "3600")
	plantFreeze(t, m[2], "lock", frozenCopy("b", "0")...)
	plantFreeze(t, m[0], "minority", "accepted", ballot, "value", "")
	plantFreeze(t, m[0], "{minority}late", "owned", "1")
	plantFreeze(t, m[2], "stale", append(frozenCopy("c", "0"), "accepted", ballot)...)
	do(t, m[2], "SET", "record", "r")
	do(t, m[2], "EVAL", staleScript, "2", "record", "stale", "r", ballot)

	withResyncer(t, c, func(ctx context.Context, x *resyncer) error {
		unresolved, err := x.copyKeys(ctx, 0, []string{"{g}orphan", "lock", "minority"}, fillEmpty)
		if _, ok := tidied.Load("{g}orphan"); fmt.Sprint(unresolved) != "[{g}orphan]" || !ok {
			t.Errorf("unresolved: %v, %v; tidied: %v; want the orphan", unresolved, err, ok)
		}
		return x.copyLateFreezes(ctx)
	})
	for key, want := range map[string]string{
		"{g}orphan": "nothing", "lock": "frozen 2h with b/0 1h", "{minority}late": "owned 2h with nothing", "stale": "frozen 1h with c/0 1h",
	} {
		if got := heldAt(t, s.ups[2], key); got != want {
			t.Errorf("%s: got %s, want %s", key, got, want)
		}
	}
}

func TestSalvageKeepsFrozenLocksAndOwnedKeys(t *testing.T) {
	t.Parallel()
	c, _, m := openUnscrubbed(t)
	plantFreeze(t, m[0], "{g}frozen", frozenCopy("a", "7")...)
	plantFreeze(t, m[0], "{g}owned", "owned", "1")
	withResyncer(t, c, func(ctx context.Context, x *resyncer) (err error) {
		if x.r.record, err = do(t, m[2], "GET", "redlock-proxy:{redlock}:record").AsBytes(); err == nil {
			_, err = x.s.salvage(ctx, x.r, x.to)
		}
		return err
	})
	for key, want := range map[string]string{"{g}frozen": "a/7 1h", "{g}owned": "owned 2h with nothing"} {
		if got := heldAt(t, c.databases[0].reconciler.ups[2], key); got != want {
			t.Errorf("%s: got %s, want %s", key, got, want)
		}
	}
}
