package linear

import (
	"fmt"
	"testing"
	"time"
)

const noTimeout = 0

func TestTimeoutExcusesNothing(t *testing.T) {
	for _, tt := range []struct {
		results []Result // by limit
		want    Result
		limit   Limit
	}{
		{[]Result{Undecided, Fine, Fine}, Undecided, None},
		{[]Result{Impossible, Undecided, Undecided}, Impossible, None},
		{[]Result{Impossible, Undecided, Impossible}, Impossible, None},
		{[]Result{Impossible, Undecided, Fine}, Fine, RolledBack},
	} {
		got, limit := escalate(func(l Limit) Result { return tt.results[l] }, DeniedByAttempt, RolledBack)
		if got != tt.want || limit != tt.limit {
			t.Errorf("%v: got %v with %q, want %v with %q", tt.results, got, limit, tt.want, tt.limit)
		}
	}
}

func TestSearchThatTimesOutIsUndecided(t *testing.T) {
	history := []Command{{Verb: Get, Reply: 1000, Sent: 2, Arrived: 3, Known: true}}
	for i := range int64(60) { // refuting the read takes all 2^60 subsets
		history = append(history, Command{Verb: GetSet, Value: i + 1, Sent: 1})
	}
	if got, _ := CheckMixed(history, copiedAt("", 0), time.Millisecond); got != Undecided {
		t.Errorf("got %v, want %v", got, Undecided)
	}
}

func answered(kind Kind, token string, sent, arrived time.Duration, yes bool) Op {
	return Op{Kind: kind, Token: token, Sent: sent, Arrived: arrived, Known: true, Yes: yes}
}

func TestFailedAcquiresHideNoViolation(t *testing.T) {
	history := []Op{answered(Acquire, "a", 3, 4, true), answered(Acquire, "b", 5, 6, true)}
	for i := range 100 {
		history = append(history, Op{Kind: Acquire, Token: fmt.Sprint(i), Sent: 1, Arrived: 2})
	}
	if got, _ := CheckLock(history, copiedAt("", 0), time.Minute); got != Impossible {
		t.Errorf("got %v, want %v", got, Impossible)
	}
}

func TestLockLimitsNeedEvidence(t *testing.T) {
	read := func(value string, sent time.Duration) Op {
		return Op{Kind: Read, Value: value, Sent: sent, Arrived: sent + 1, Known: true}
	}
	slow := func(op Op) Op { op.Disturbed = true; return op }
	denied, earlier := answered(Acquire, "a", 3, 9, false), answered(Acquire, "b", 0, 1, true)
	released, rival := answered(Release, "b", 1, 2, true), answered(Acquire, "c", 3, 9, false)
	for _, tt := range []struct {
		name    string
		history []Op
		want    Result
		limit   Limit
	}{
		{"denied by the holder", []Op{earlier, denied}, Fine, None},
		{"denied by nobody", []Op{slow(denied)}, Impossible, None},
		{"denied after a release", []Op{earlier, released, denied}, Impossible, None},
		{"denied by a leftover", []Op{earlier, released, slow(denied)}, Fine, DeniedByAttempt},
		{"split vote", []Op{denied, rival}, Fine, DeniedByAttempt},
		{"denied attempt seen", []Op{denied, rival, read("a", 4)}, Fine, RolledBack},
		{"denied attempt seen afterwards", []Op{denied, rival, read("a", 10)}, Impossible, None},
		{"fast grant vanishes", []Op{answered(Acquire, "a", 1, 9, true), read("a", 2), read("", 4)}, Impossible, None},
	} {
		if got, limit := CheckLock(tt.history, copiedAt("", 0), noTimeout); got != tt.want || limit != tt.limit {
			t.Errorf("%s: got %v with %q, want %v with %q", tt.name, got, limit, tt.want, tt.limit)
		}
	}
}
