package linear

import (
	"testing"
	"time"
)

// copiedAt says that a master was sent one token at one time.
func copiedAt(token string, at time.Duration) Copied {
	return func(t string, after time.Duration) bool { return t == token && after < at }
}

func TestCheckMixed(t *testing.T) {
	do := func(verb Verb, value, reply int64, sent, arrived time.Duration) Command {
		return Command{Verb: verb, Value: value, Expected: 10, Reply: reply, Sent: sent, Arrived: arrived, Known: true}
	}
	slow := func(c Command) Command { c.Disturbed = true; return c }
	lost := func(c Command) Command { c.Known = false; return slow(c) }
	del := do(Del, 0, 1, 3, 4)
	// Each history follows SET NX of 10, which reaches the last master at time 50.
	for _, tt := range []struct {
		name    string
		history []Command
		want    Result
		limit   Limit
	}{
		{"sequence", []Command{do(CompareSet, 20, 1, 3, 4), do(Incr, 0, 21, 5, 6), do(GetSet, 30, 21, 7, 8)}, Fine, None},
		{"extend", []Command{do(CompareExpire, 0, 1, 3, 4), do(Get, 0, 10, 5, 6)}, Fine, None},
		{"extend after the release", []Command{del, do(CompareExpire, 0, 1, 5, 6)}, Impossible, None},
		{"two holders", []Command{slow(do(SetNX, 20, 1, 3, 4))}, Impossible, None},
		{"INCR misses the lock", []Command{slow(do(Incr, 0, 1, 3, 4))}, Impossible, None},
		{"lost overwrite", []Command{slow(do(Set, 20, 1, 3, 4)), slow(do(Get, 0, Absent, 5, 6))}, Impossible, None},
		{"two GETDELs", []Command{do(GetDel, 0, 10, 3, 5), do(GetDel, 0, 10, 4, 6)}, Impossible, None},
		{"GETDEL and DEL", []Command{do(GetDel, 0, 10, 3, 5), del}, Impossible, None},
		{"unknown INCR not applied", []Command{lost(do(Incr, 0, 0, 3, 4)), do(Get, 0, 10, 5, 6)}, Fine, None},
		{"unknown INCR applied twice", []Command{lost(do(Incr, 0, 0, 3, 4)), do(Get, 0, 12, 5, 6)}, Impossible, None},
		{"concurrent deletes", []Command{del, do(CompareDelete, 0, 1, 3, 6)}, Impossible, None},
		{"two winners after SET", []Command{del, do(Set, 20, 1, 5, 6), do(Del, 0, 1, 7, 9), do(Del, 0, 1, 8, 10)}, Impossible, None},
		{"two winners after INCR", []Command{do(Incr, 0, 11, 5, 6), do(Del, 0, 1, 7, 9), do(Del, 0, 1, 8, 10)}, Impossible, None},
		{"consecutive deletes", []Command{del, do(CompareDelete, 0, 1, 5, 6)}, Impossible, None},
		{"release of a leftover", []Command{del, slow(do(CompareDelete, 0, 1, 5, 6))}, Fine, Leftover},
		{"denied without a contender", []Command{del, do(SetNX, 20, 0, 5, 6)}, Impossible, None},
		{"denied by a contender", []Command{del, do(SetNX, 20, 0, 5, 7), do(SetNX, 30, 0, 6, 8)}, Fine, DeniedByAttempt},
		{"slow attempt retried", []Command{del, slow(do(SetNX, 20, 1, 5, 11)), do(Get, 0, 20, 6, 7), do(Get, 0, Absent, 8, 9)}, Fine, RolledBack},
		{"fast attempt retried", []Command{del, do(SetNX, 20, 1, 5, 11), do(Get, 0, 20, 6, 7), do(Get, 0, Absent, 8, 9)}, Impossible, None},
		{"returns after a late copy", []Command{slow(del), do(Get, 0, 10, 60, 61)}, Fine, Reappeared},
		{"returns without a fault", []Command{del, do(Get, 0, 10, 60, 61)}, Impossible, None},
		{"returns without a late copy", []Command{slow(do(Del, 0, 1, 51, 52)), do(Get, 0, 10, 60, 61)}, Impossible, None},
		{"returns over the next holder", []Command{slow(del), do(SetNX, 20, 1, 5, 6), do(Get, 0, 10, 60, 61)}, Impossible, None},
	} {
		strict := CheckStrict(append(tt.history, do(SetNX, 10, 1, 1, 2)), noTimeout)
		if want := tt.want == Fine && tt.limit == None; (strict == Fine) != want {
			t.Errorf("%s: got %v from the strict check, want it to pass: %t", tt.name, strict, want)
		}
		got, limit := CheckMixed(append(tt.history, do(SetNX, 10, 1, 1, 2)), copiedAt("10", 50), noTimeout)
		if got != tt.want || limit != tt.limit {
			t.Errorf("%s: got %v with %q, want %v with %q", tt.name, got, limit, tt.want, tt.limit)
		}
	}
}

func TestReleasedLockMayReappearOnlyAfterALateCopy(t *testing.T) {
	released := []Op{
		{Kind: Acquire, Token: "a", Sent: 1, Arrived: 2, Known: true, Yes: true},
		{Kind: Release, Token: "a", Sent: 3, Arrived: 4, Known: true, Yes: true},
		{Kind: Read, Value: "a", Sent: 8, Arrived: 9, Known: true},
	}
	taken := append([]Op{{Kind: Acquire, Token: "b", Sent: 5, Arrived: 6, Known: true, Yes: true}}, released...)
	for _, tt := range []struct {
		name    string
		history []Op
		copied  Copied
		want    Result
	}{
		{"copied after the release", released, copiedAt("a", 7), Fine},
		{"copied before the release", released, copiedAt("a", 2), Impossible},
		{"another token copied", released, copiedAt("b", 7), Impossible},
		{"the next holder has the lock", taken, copiedAt("a", 7), Impossible},
	} {
		if got, limit := CheckLock(tt.history, tt.copied, noTimeout); got != tt.want || (limit == Reappeared) != (got == Fine) {
			t.Errorf("%s: got %v with %q, want %v", tt.name, got, limit, tt.want)
		}
	}
}

func TestAttemptMayVanishOnlyBeforeItsReply(t *testing.T) {
	for answered, want := range map[time.Duration]Result{2: Impossible, 9: Fine} {
		history := []Op{
			{Kind: Acquire, Token: "a", Sent: 1, Arrived: answered, Known: true, Yes: true, Disturbed: true},
			{Kind: Read, Value: "a", Sent: 3, Arrived: 4, Known: true},
			{Kind: Read, Sent: 5, Arrived: 6, Known: true},
		}
		if got, limit := CheckLock(history, copiedAt("a", 1), noTimeout); got != want || (limit == RolledBack) != (got == Fine) {
			t.Errorf("answered at %d: got %v with %q, want %v", answered, got, limit, want)
		}
	}
}
