package status

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/grants"
	"redlock-proxy/proxy/internal/commands"
	"redlock-proxy/proxy/internal/status/locktest"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters"
)

// inLine is how many wait for a lock, for 1.25 seconds.
type inLine map[string]int

func (l inLine) Waiting(_ int, key string) (int, time.Duration) {
	return l[key], 1250 * time.Millisecond
}
func (l inLine) Len() int { return len(l) }

func TestLocksTable(t *testing.T) {
	locks := locktest.Three()
	j := newJournal(locks)
	j.cfg.Queue = inLine{"lock:a": 3}
	mine, other := grants.Hash([]byte("secret-token")), grants.Hash([]byte("other"))
	locks.Values = []string{"secret-token", "other"}
	holder := &grants.Identity{Addr: "10.1.1.1:5"}
	holder.Close()
	j.grants.Put(grants.Lock{Key: grants.HashKey(0, []byte("lock:a")), Token: mine}, func(g *grants.Grant) {
		g.Granted, g.Server, g.Client, g.Holder = j.grants.Time(j.started), j.server, 7, holder
	})
	locks.OnSurvey = func(db int, f masters.KeyFilter, limit int) (masters.Survey, error) {
		if want := "lock:*"; db != 0 || string(f.Pattern) != want || limit != 7 {
			t.Errorf("asked for %q, %d of database %d", f.Pattern, limit, db)
		}
		return masters.Survey{Masters: 3, Need: 2, Answered: 2, Voting: true, More: true, Missing: []string{"c:1: connection refused"}, Locks: []masters.SurveyedLock{
			{Key: "lock:a", Token: mine, Values: 1, Copies: 2, TTL: 29876 * time.Millisecond, Fence: 1797535200000000},
			{Key: "lock b\n", Token: other, Values: 2, Copies: 1, Agreed: masters.Minority, TTL: 5 * time.Millisecond},
			{Key: strings.Repeat("k", 200), Token: other, Values: 1, Copies: 1, Agreed: masters.Undecided, TTL: 90 * time.Minute},
			{Key: "list", NoString: true, Values: 1, Copies: 2, TTL: -1},
		}}, nil
	}
	got, err := j.LocksTable(t.Context(), 0, masters.KeyFilter{Pattern: []byte("lock:*")}, 7)
	if err != nil {
		t.Fatal(err)
	}
	if all := strings.Join(got, "\n"); strings.Contains(all, "secret") {
		t.Errorf("a token is shown:\n%s", all)
	}
	mask := func(token string) string { return j.masker().mask([]byte(token)) }
	for i := range got {
		got[i] = strings.Join(strings.Fields(got[i]), " ")
	}
	want := []string{"2 of 3 masters read, keys: 4, list truncated; not read: c:1: connection refused",
		"KEY TOKEN TTL MASTERS STATE FENCE AGE WAITING HOLDER",
		"lock:a " + mask("secret-token") + " 29.8s 2/3 held 1797535200000000 0s 3, 1.2s 10.1.1.1:5 (disconnected)",
		`"lock b\n" ` + mask("other") + " 5ms 1/3 no majority, 2 tokens - unknown - unknown",
		strings.Repeat("k", 100) + "… " + mask("other") + " 1h30m 1/3 undecided - unknown - unknown",
		"list - none 2/3 stored - unknown - unknown"}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestFailuresAreBoundedAndLikeOnesCounted(t *testing.T) {
	var f failures
	for i := range 3 * failuresKept {
		f.note(failure{at: time.Unix(int64(i), 0), kind: "acquire", reason: "no_quorum", key: fmt.Sprint(i), text: strings.Repeat("x", 2*maxFailureText)})
	}
	for i := range 1000 {
		f.note(failure{at: time.Unix(int64(10_000+i), 0), kind: "hget", reason: reasonNotServed})
	}
	all := f.latest(1000)
	if len(all) != failuresKept || all[0].times != 1000 || all[0].kind != "hget" || all[1].key != fmt.Sprint(3*failuresKept-1) || len(all[1].text) > maxFailureText+3 {
		t.Errorf("%d remembered, %+v, %+v", len(all), all[0], all[1])
	}
}

func TestContendedKeysAreFoundAmongMany(t *testing.T) {
	var c contended
	now := time.Unix(1000, 0)
	long := strings.Repeat("long", 100)
	hash := func(key string) uint64 { return grants.Hash([]byte(key)) }
	for i := range 20_000 {
		rare := fmt.Sprint("rare", i)
		c.deny(hash(rare), 0, []byte(rare), now, 1)
		if i%10 == 0 {
			c.deny(hash(long), 0, []byte(long), now, 1)
		}
		if i%20 == 0 {
			c.deny(hash("often"), 0, []byte("often"), now, int64(i%200))
		}
	}
	top := c.top(2, now)
	if len(top) != 2 || top[0].Key != long[:maxShownKey]+"…" || top[1].Key != "often" {
		t.Fatalf("%+v", top)
	}
	for i, real := range []uint64{2000, 1000} {
		if got := top[i]; got.Count < real || got.Count-got.Surplus > real {
			t.Errorf("%s: %s denials, it was %d", got.Key, got.denials(), real)
		}
	}
	if n := top[1].waiting(); n != 10 {
		t.Errorf("%d clients were denied it, it was 10", n)
	}
	if n := len(c.top(10_000, now.Add(90*time.Second))); n == 0 {
		t.Error("all is forgotten after a minute and a half")
	}
	if left := c.top(10_000, now.Add(3*time.Minute)); len(left) > 0 {
		t.Errorf("after three minutes: %+v", left)
	}
}

func TestMasksHideValues(t *testing.T) {
	// Neither journal has read a record, so each has its own key.
	m, other := newJournal(locktest.Three()).masker(), newJournal(locktest.Three()).masker()
	a, b := m.mask([]byte("a")), m.mask([]byte("b"))
	if a == b || a != m.mask([]byte("a")) || len(a) != 8 {
		t.Errorf("masks %q and %q", a, b)
	}
	if other.mask([]byte("a")) == a {
		t.Error("the mask does not depend on the key")
	}
}

// A lock's age is that of its grant: an extension does not change it, another
// token does.
func TestAgeOfLocksGrantedHere(t *testing.T) {
	j := newJournal(locktest.Three())
	answer := func(swap redlock.Swap, out redlock.Outcome, after time.Duration) {
		j.Replying(&Command{Client: somebody{}, Ops: []redlock.Op{{Swap: swap}}, Outs: []redlock.Outcome{out}}, j.started.Add(after))
	}
	extend := redlock.Swap{Key: []byte("a"), Token: []byte("token"), HasToken: true, Mine: redlock.Leaf{Effect: redlock.Expire, TTL: 30_000}}
	answer(acquireOf("a", "token"), redlock.Outcome{Applied: true, Case: redlock.CaseAbsent}, 10*time.Second)
	answer(extend, redlock.Outcome{Applied: true, Case: redlock.CaseMine, State: redlock.State{Kind: redlock.Text, Value: extend.Token}}, 20*time.Second)
	age := func(db int, key, token string) (time.Duration, bool) {
		h := j.localHolder(grants.LockOf(db, []byte(key), []byte(token)))
		if h == nil {
			return 0, false
		}
		return j.started.Add(75 * time.Second).Sub(h.since), true
	}
	if got, known := age(0, "a", "token"); !known || got != 65*time.Second {
		t.Errorf("age %v, %v", got, known)
	}
	for _, other := range []struct {
		db         int
		key, token string
	}{{0, "a", "other"}, {1, "a", "token"}, {0, "c", "token"}} {
		if _, known := age(other.db, other.key, other.token); known {
			t.Errorf("the age of %v is known, which was not granted here", other)
		}
	}
}

// What is noted of operations that succeed, or are denied, must not cost memory.
func TestNotingDoesNotAllocate(t *testing.T) {
	j, now := newJournal(locktest.Three()), time.Now()
	acquire := acquireOf("lock:a", "token")
	release := redlock.Swap{Key: acquire.Key, Token: []byte("token"), HasToken: true, Mine: redlock.Leaf{Effect: redlock.Delete}}
	for i, test := range []struct {
		kind commands.Kind
		swap redlock.Swap
		out  redlock.Outcome
	}{
		{commands.KindAcquire, acquire, redlock.Outcome{Applied: true, Case: redlock.CaseAbsent}},
		{commands.KindAcquire, acquire, redlock.Outcome{Case: redlock.CaseOther, State: redlock.State{Kind: redlock.Text}}},
		{commands.KindRelease, release, redlock.Outcome{Applied: true, Case: redlock.CaseMine}},
	} {
		ops, outs := []redlock.Op{{Swap: test.swap}}, []redlock.Outcome{test.out}
		if n := testing.AllocsPerRun(100, func() {
			c := Command{Client: somebody{}, Kind: test.kind, Read: now, Ops: ops, Outs: outs}
			j.Replying(&c, now)
			j.Replied(&c, now)
		}); n != 0 {
			t.Errorf("%d: %v allocations, want none", i, n)
		}
	}
	if len(j.contended.top(1, now)) != 1 {
		t.Error("nothing was noted")
	}
}

func BenchmarkNoting(b *testing.B) {
	j, now := newJournal(locktest.Three()), time.Now()
	ops := []redlock.Op{{Swap: acquireOf("lock:a", "0123456789abcdef")}}
	for name, out := range map[string]redlock.Outcome{
		"applied": {Applied: true, Case: redlock.CaseAbsent},
		"held":    {Case: redlock.CaseOther, State: redlock.State{Kind: redlock.Text}},
	} {
		b.Run(name, func(b *testing.B) {
			c := Command{Client: somebody{}, Kind: commands.KindAcquire, Read: now, Ops: ops, Outs: []redlock.Outcome{out}}
			b.ReportAllocs()
			for b.Loop() {
				j.Replying(&c, now)
				j.Replied(&c, now)
			}
		})
	}
}

func acquireOf(key, token string) redlock.Swap {
	return redlock.Swap{Key: []byte(key), Absent: redlock.Leaf{Effect: redlock.Set, Value: []byte(token), TTL: 30_000}}
}
