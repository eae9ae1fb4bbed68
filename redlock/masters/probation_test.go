package masters

import (
	"strconv"
	"testing"
	"time"

	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/abstain"
	"redlock-proxy/redlock/masters/internal/replica"
)

func TestProbationLikeRealRedis(t *testing.T) {
	t.Parallel()
	server := clientOf(t, realredis.Run(t))
	d := dialectOf(t, server)
	renew := extendSwap("k", "a")
	renew.Absent = lockSwap("k", "a").Absent
	otherGrant, pair := renew, renew
	otherGrant.ID = 128
	pair.Key, pair.And = []byte("first"), []redlock.Part{renew.Part(0)}
	brokenPair := pair
	brokenPair.Key = []byte("absent")
	for name, tt := range map[string]struct {
		table     redlock.Swap
		probation int32
		refused   bool
	}{
		"set or extend":                  {renew, hourMillis, true},
		"set or extend, afterwards":      {renew, 1, false},
		"set or extend of another grant": {otherGrant, hourMillis, false},
		"set or extend of two keys":      {pair, hourMillis, true},
		"two keys of which one is gone":  {brokenPair, hourMillis, false},
		"extend":                         {extendSwap("k", "a"), hourMillis, false},
		"release":                        {unlockSwap("k", "a"), hourMillis, false},
	} {
		do(t, server, "FLUSHALL")
		s := newStore()
		for key, probation := range map[string]int32{"first": 0, "k": tt.probation} {
			table := lockSwap(key, "a")
			table.Absent.ID = 64
			s.apply(0, &redlock.Call{Table: &table, Probation: probation})
			if a := exchange(t, server, d, &redlock.Call{Table: &table, Probation: probation}); !a.Applied {
				t.Fatalf("%s: %s was not created: %+v", name, key, a)
			}
		}
		time.Sleep(3 * time.Millisecond)
		got := exchange(t, server, d, &redlock.Call{Table: &tt.table})
		if refused := got.Status != redlock.Answered; refused != tt.refused || refused && (got.Reason != redlock.ReasonProbation || got.ReasonKind != abstain.Key) {
			t.Errorf("%s: the server answered %+v, want refusal %v", name, got, tt.refused)
		}
		if refused := s.onProbation(3, &tt.table); refused != tt.refused {
			t.Errorf("%s: the store refuses: %v, want %v", name, refused, tt.refused)
		}
	}
}

// callCatcher is a master that only keeps the latest call.
type callCatcher struct {
	redlock.InProcess
	call *redlock.Call
}

func (*callCatcher) Name() string { return "catcher" }
func (*callCatcher) Down() string { return "down" }

func (m *callCatcher) Send(c *redlock.Call) bool {
	m.call = c
	return true
}

// clientsCall returns the call that a client's swap sends to a master.
func clientsCall(t *testing.T, swap redlock.Swap) *redlock.Call {
	t.Helper()
	m := new(callCatcher)
	q := redlock.New(redlock.Config{Masters: []redlock.Master{m}, Clock: redlock.SystemClock(), OpTimeout: ampleTime})
	op := &redlock.Op{Swap: swap, Done: func(*redlock.Op) {}}
	q.Start(op, 0)
	t.Cleanup(func() { q.Abandon(op) })
	return m.call
}

func TestRepairedCopyIsShownLikeRealRedis(t *testing.T) {
	t.Parallel()
	server := clientOf(t, realredis.Run(t))
	d := dialectOf(t, server)
	behindFirst := func(s redlock.Swap) redlock.Swap {
		s.Key, s.And = []byte("first"), []redlock.Part{s.Part(0)}
		return s
	}
	owns, extend := redlock.Swap{Key: []byte("k"), Token: []byte("a"), HasToken: true}, extendSwap("k", "a")
	guarded := extend
	extend.Guarded, guarded.Guarded = false, true
	for name, call := range map[string]*redlock.Call{
		"read":                   clientsCall(t, redlock.Swap{Key: []byte("k"), Shows: true}),
		"comparison of two keys": clientsCall(t, behindFirst(owns)),
		"extend":                 {Table: &extend},
		"guarded extend":         {Table: &guarded},
		"extend of two keys":     {Table: new(behindFirst(extend))},
	} {
		for _, probation := range []int32{0, hourMillis} {
			do(t, server, "FLUSHALL")
			s := newStore()
			for key, probation := range map[string]int32{"first": 0, "k": probation} {
				lock := lockSwap(key, "a")
				lock.Absent.ID = 64
				s.apply(0, &redlock.Call{Table: &lock, Probation: probation})
				exchange(t, server, d, &redlock.Call{Table: &lock, Probation: probation})
			}
			got, model := exchange(t, server, d, call), s.apply(3, call)
			for source, states := range map[string][]redlock.State{
				"server": append([]redlock.State{got.Before}, got.And...), "store": append([]redlock.State{model.before}, model.and...),
			} {
				for k, state := range states {
					if want := probation != 0 && string(call.Table.Part(k).Key) == "k"; state.Repaired != want || state.Kind != redlock.Text {
						t.Errorf("%s, key %d: the %s shows %+v, want Repaired %v", name, k, source, state, want)
					}
				}
			}
		}
	}
}

// TestProvisionalCopyLikeRealRedis has a client's command see a repaired copy, and then takes
// the copy back.
func TestProvisionalCopyLikeRealRedis(t *testing.T) {
	t.Parallel()
	server := realredis.Run(t)
	c, err := Open(Config{Name: oddQuorum, Masters: []Addr{{Address: server.Addr}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	awaitVoters(t, c, "1", "")
	client := clientOf(t, server)
	d := dialectOf(t, client)
	send := func(s redlock.Swap) func() { return func() { decideOn(t, c, s) } }
	owns := redlock.Swap{Key: []byte("k"), Token: []byte("a"), HasToken: true}
	pair := owns
	pair.Key, pair.And = []byte("other"), []redlock.Part{owns.Part(0)}
	var end int64
	freeze := func() {
		do(t, client, "DEL", "k")
		do(t, client, "HSET", "k", "promised", replica.BareFreeze.Promised.String(), "copy", "a", "tag", "64", "ends", strconv.FormatInt(end, 10))
	}
	for name, tt := range testenv.Sorted(map[string]struct {
		command func()
		stays   bool
	}{
		"no command":               {func() {}, false},
		"repair's read":            {func() { exchange(t, client, d, &redlock.Call{Table: &owns}) }, false},
		"acquire of another token": {send(lockSwap("k", "b")), false},
		"acquire of the token":     {send(lockSwap("k", "a")), true},
		"read":                     {send(redlock.Swap{Key: []byte("k"), Shows: true}), true},
		"comparison":               {send(owns), true},
		"comparison of two keys":   {send(pair), true},
		"freeze":                   {freeze, false},
		"freeze after a read":      {func() { send(owns)(); freeze() }, true},
		"fencing":                  {func() { fence(t, c, "a", false) }, true},
	}) {
		do(t, client, "DEL", "k")
		table := lockSwap("k", "a")
		table.Absent.ID = 64
		if a := exchange(t, client, d, &redlock.Call{Table: &table, Probation: hourMillis}); !a.Applied {
			t.Fatalf("%s: the copy was not created: %+v", name, a)
		}
		end = exchange(t, client, d, &redlock.Call{Table: &owns}).End
		tt.command()
		removal := unlockSwap("k", "a")
		removal.Provisional = true
		if a := exchange(t, client, d, &redlock.Call{Table: &removal, End: end}); a.Status != redlock.Answered || a.Applied == tt.stays {
			t.Errorf("%s: taking the copy back: %+v, want it to stay: %v", name, a, tt.stays)
		}
	}
}
