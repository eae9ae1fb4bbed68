package masters

import (
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/resp/realredis"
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
		if refused := got.Status != redlock.Answered; refused != tt.refused || refused && got.Reason != redlock.ReasonProbation {
			t.Errorf("%s: the server answered %+v, want refusal %v", name, got, tt.refused)
		}
		if refused := s.onProbation(3, &tt.table); refused != tt.refused {
			t.Errorf("%s: the store refuses: %v, want %v", name, refused, tt.refused)
		}
	}
}
