package masters

import (
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/membership"
)

// storedTraces returns the trace keys without their common prefix. Each has its TTL in milliseconds,
// and its value in hexadecimal.
func (s *traceServer) storedTraces() map[string]string {
	s.t.Helper()
	keys, err := do(s.t, s.testClient, "KEYS", "*:trace:*").AsStrSlice()
	if err != nil {
		s.t.Fatal(err)
	}
	stored := map[string]string{}
	for _, key := range keys {
		expiry, _ := do(s.t, s.testClient, "PEXPIRETIME", key).AsInt64()
		stored[strings.TrimPrefix(key, oddTracePrefix)] = strings.TrimSpace(fmt.Sprintf("%d %x", expiry-s.now, s.must("GET", key)))
	}
	return stored
}

// Proxies of other releases read these keys, so their names and bytes must not change.
func TestStoredFormatOfTracesOnRedis(t *testing.T) {
	t.Parallel()
	const (
		id, deleter, heir = 0x1234_5678_9abc_def0, 0x81_0203_0405_0607, 0xf1_f2f3_f4f5_f6f7
		name, logs        = "4195fc359e6cfedc", "35irk9ux1p:"
		removed, untaken  = name + "7281020304050607", name + "7000000000000000"
		passed, won       = name + "7081020304050607", name + "7781020304050607"
		given, lent       = name + "67f1f2f3f4f5f6f7", name + "6cf1f2f3f4f5f6f7"
		recent, next      = logs + "1333333333", logs + "1333333334"
	)
	s := startTraceServer(t)
	if prefix := "redlock-proxy:{redlock}:trace:"; tracePrefix != prefix {
		t.Errorf("got the prefix %q, want %q", tracePrefix, prefix)
	}
	type step struct {
		op    redlock.TraceOp
		lasts time.Duration
		after int64 // milliseconds
	}
	leave, ask, give, confirm := redlock.LeaveTrace, redlock.AskTrace, redlock.GiveTrace, redlock.ConfirmTrace
	for what, tt := range map[string]struct {
		hasCopy bool
		steps   []step
		want    map[string]string
	}{
		"a removal":      {true, []step{{op: leave}}, map[string]string{recent: "5000 " + removed}},
		"no copy":        {false, []step{{op: leave}}, map[string]string{recent: "5000 " + untaken}},
		"an ask":         {false, []step{{op: ask}}, map[string]string{recent: "5000 " + passed, logs + "mark": "5000"}},
		"a given trace":  {true, []step{{op: leave}, {op: give}}, map[string]string{recent: "5000 " + removed + given}},
		"a lent trace":   {false, []step{{op: ask}, {op: give}}, map[string]string{recent: "5000 " + passed + lent, logs + "mark": "5000"}},
		"a period's end": {true, []step{{op: leave, after: 1999}}, map[string]string{recent: "3001 " + removed}},
		"a brief trace":  {true, []step{{op: leave, lasts: redlock.BriefTrace}}, map[string]string{recent: "5000 " + removed, logs + "brief": "60000 " + removed}},
		"a long ask": {false, []step{{op: ask, lasts: redlock.LongTrace}},
			map[string]string{recent: "5000 " + passed, logs + "long": "3600000 " + passed, logs + "mark": "3600000"}},
		"a later confirmation": {true, []step{{op: leave}, {confirm, redlock.LongTrace, 2000}},
			map[string]string{recent: "3000 " + removed, next: "6000 " + won, logs + "long": "3600000 " + won}},
		"a longer life": {true, []step{{op: leave, lasts: 13 * time.Second}, {op: confirm, lasts: redlock.BriefTrace}},
			map[string]string{recent: "5000 " + removed + won, logs + "brief": "60000 " + removed + won}},
		"a shorter life": {true, []step{{op: leave, lasts: redlock.BriefTrace}, {op: confirm, lasts: 13 * time.Second}},
			map[string]string{recent: "5000 " + removed + won, logs + "brief": "60000 " + removed + won}},
	} {
		for _, ttlAtMost := range []int64{0, 100 * 365 * dayMillis} { // canonical.lua and swap.lua
			s.reset()
			s.setTime(4_000_000_000_000)
			for i, step := range tt.steps {
				s.setTime(s.now + step.after)
				by := redlock.Tracer{Deleter: deleter, Heir: heir, Lasts: step.lasts}
				c := traceOnly("lock", id, step.op, by)
				if i == 0 {
					c = tracedDelete("lock", id, step.op, by)
					c.Table.TTLAtMost = ttlAtMost
				}
				if c.Deadline = 200 * 365 * 24 * time.Hour; i == 0 && tt.hasCopy {
					s.grant(c)
				}
				s.run(c)
			}
			if got := s.storedTraces(); !maps.Equal(got, tt.want) {
				t.Errorf("%s, with the TTL condition %d:\n got %v\nwant %v", what, ttlAtMost, got, tt.want)
			}
		}
	}
}

// deleteForms build the deletes of one script in each of the ways in which a master gets them.
var deleteForms = map[string]func(op redlock.TraceOp, by redlock.Tracer) []*redlock.Call{
	"alone": func(op redlock.TraceOp, by redlock.Tracer) []*redlock.Call {
		return []*redlock.Call{tracedDelete("a", rangeSize, op, by)}
	},
	"combined": func(op redlock.TraceOp, by redlock.Tracer) []*redlock.Call {
		return []*redlock.Call{tracedDelete("a", rangeSize, op, by), tracedDelete("b", 2*rangeSize, op, by)}
	},
	"conditional": func(op redlock.TraceOp, by redlock.Tracer) []*redlock.Call {
		c := tracedDelete("a", rangeSize, op, by)
		c.Table.TTLAtMost = 15 * dayMillis
		return []*redlock.Call{c}
	},
	"two keys": func(op redlock.TraceOp, by redlock.Tracer) []*redlock.Call {
		c := tracedDelete("a", rangeSize, op, by)
		c.Table.And = []redlock.Part{{Key: []byte("absent")}}
		return []*redlock.Call{c}
	},
}

// forEachDelete runs each form of delete with each operation, with and without a copy, on a fresh
// database. restrict is called before the delete, and check after it.
func (s *traceServer) forEachDelete(restrict func(), check func(what string, c *redlock.Call, hadCopy bool)) {
	for form, build := range deleteForms {
		for _, op := range []redlock.TraceOp{redlock.LeaveTrace, redlock.AskTrace} {
			for _, hasCopy := range []bool{true, false} {
				what := fmt.Sprintf("%s, operation %d, with a copy: %v", form, op, hasCopy)
				calls := build(op, redlock.Tracer{Deleter: 5, Lasts: redlock.BriefTrace})
				s.must("CONFIG", "SET", "maxmemory", "0")
				s.reset()
				for _, c := range calls {
					if hasCopy {
						s.grant(c)
					}
				}
				restrict()
				for i, a := range s.run(calls...) {
					if a.Status != redlock.Answered || a.Applied != hasCopy || s.must("EXISTS", string(calls[i].Table.Key)) != "0" {
						s.t.Errorf("%s: got %+v", what, a)
					}
					check(what, calls[i], hasCopy)
				}
			}
		}
	}
}

// checkTraceWorks checks the keys that a delete has stored, and then uses its trace in every way.
func (s *traceServer) checkTraceWorks(what string, c *redlock.Call, hadCopy bool) {
	s.t.Helper()
	first, heirs := redlock.TraceOf(redlock.TraceRemoved, 5), redlock.TraceOf(redlock.TraceGiven, 6)
	ttls := map[string]string{fmt.Sprint(s.now / 3000): "6000", "brief": "60000"}
	if !hadCopy {
		first, heirs = redlock.TraceOf(redlock.TracePassed, 5), redlock.TraceOf(redlock.TraceLent, 6)
	}
	if !hadCopy && c.TraceOp == redlock.AskTrace {
		ttls["mark"] = "60000"
	}
	stored := s.storedTraces()
	for log, want := range ttls {
		if got, _, _ := strings.Cut(stored[fmt.Sprint(c.Table.ID/rangeSize, ":", log)], " "); got != want {
			s.t.Errorf("%s: the log %q has the TTL %q, want %s", what, log, got, want)
		}
	}

	key, id := string(c.Table.Key), c.Table.ID
	expect := func(want redlock.Trace) {
		s.t.Helper()
		if a := s.run(tracedDelete(key, id, redlock.AskTrace, redlock.Tracer{Deleter: 5}))[0]; a.Trace != want {
			s.t.Errorf("%s: got the trace %x %s, want %x", what, a.Trace, a.Reason, want)
		}
	}
	expect(first)
	s.run(traceOnly(key, id, redlock.GiveTrace, redlock.Tracer{Deleter: 5, Heir: 6}))
	expect(heirs)
	s.run(traceOnly(key, id, redlock.ConfirmTrace, redlock.Tracer{Deleter: 6}))
	expect(redlock.TraceOf(redlock.TraceWon, 6))
	repair := &redlock.Swap{Key: c.Table.Key, Absent: redlock.Leaf{Effect: redlock.Set, Value: c.Table.Token, TTL: dayMillis, ID: id}}
	if a := s.run(&redlock.Call{Table: repair, TraceOp: redlock.HeedTrace, Probation: 1000, Deadline: timely})[0]; a.Applied || a.Trace == 0 {
		s.t.Errorf("%s: a repair got %+v, want a refusal", what, a)
	}
}

func TestFullRedisStoresTraces(t *testing.T) {
	t.Parallel()
	s := startTraceServer(t)
	s.forEachDelete(func() {
		s.must("CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", "1")
		if err := do(t, s.testClient, "SET", "probe", "").Error(); err == nil {
			t.Fatal("the server is not full")
		}
	}, s.checkTraceWorks)
}

// loginAsDocumented makes the scripts run as the manual's user for the proxies, with further rules.
func (s *traceServer) loginAsDocumented(more ...string) {
	manual, err := os.ReadFile("../../docs/deployment.md")
	_, rules, found := strings.Cut(string(manual), "\n    user redlock ")
	if err != nil || !found {
		s.t.Fatalf("the deployment guide has no ACL line: %v", err)
	}
	rules, _, _ = strings.Cut(rules, "\n")
	s.must(append(strings.Fields("ACL SETUSER redlock "+rules), more...)...)
	if replies, err := s.Raw.Do([]string{"AUTH", "redlock", "secret"}); err != nil || replies[0].IsError() {
		s.t.Fatalf("AUTH: %v, %v", replies, err)
	}
}

func TestDocumentedACLSufficesForTracesOnRedis(t *testing.T) {
	t.Parallel()
	s := startTraceServer(t)
	s.loginAsDocumented()
	s.forEachDelete(func() {}, s.checkTraceWorks)
	if denied := s.must("ACL", "LOG"); denied != "[]" {
		t.Errorf("the server has denied %s", denied)
	}
}

func TestRedisUserWithoutAppendCanRelease(t *testing.T) {
	t.Parallel()
	s := startTraceServer(t)
	s.loginAsDocumented("-append")
	s.forEachDelete(func() {}, func(what string, _ *redlock.Call, _ bool) {
		for key := range s.storedTraces() {
			if !strings.HasSuffix(key, ":mark") {
				t.Errorf("%s: got the key %s", what, codec.TracePrefix+key)
			}
		}
	})
}

func TestRedisWithoutARecordStoresNoTraces(t *testing.T) {
	t.Parallel()
	s := startTraceServer(t)
	s.forEachDelete(func() { s.must("DEL", membership.RecordKey(oddQuorum)) }, func(what string, _ *redlock.Call, hadCopy bool) {
		if stored := s.storedTraces(); !hadCopy && len(stored) > 0 {
			t.Errorf("%s: got %v", what, stored)
		}
	})
}
