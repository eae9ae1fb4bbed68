package wakeup

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/torture/ledger"
)

// parse reads a history. Its clauses are separated by semicolons, and each is one of:
//
//	release SENT ARRIVED ELEMENT...     (or failed, or interrupted)
//	asleep BLOCKED END                  (or woken, nothing or unknown)
//	woken BLOCKED END ELEMENT
//	left TIME NOTICED                   (of the wait before it)
//	free | taken | remaining ELEMENT...
func parse(m Mechanism, text string) *History {
	h := &History{Mechanism: m}
	replies := map[string]string{"release": ":1", "failed": "-NOQUORUM", "interrupted": ledger.Interrupted}
	outcomes := map[string]Outcome{"asleep": Asleep, "woken": Woken, "nothing": Nothing, "unknown": Unknown}
	for clause := range strings.SplitSeq(strings.TrimSuffix(text, "; "), ";") {
		words := strings.Fields(clause)
		at := func(i int) time.Duration {
			n, _ := strconv.Atoi(words[i])
			return time.Duration(n)
		}
		switch words[0] {
		case "release", "failed", "interrupted":
			h.Releases = append(h.Releases, Release{ledger.Op{Sent: at(1), Arrived: at(2), Reply: replies[words[0]]}, words[3:]})
		case "left":
			h.Waits[len(h.Waits)-1].Left, h.Waits[len(h.Waits)-1].Noticed = at(1), at(2)
		case "free":
			h.State = Free
		case "taken":
			h.State = Taken
		case "remaining":
			h.Audited, h.Remaining = true, words[1:]
		default:
			h.Waits = append(h.Waits, Wait{Op: ledger.Op{Arrived: at(2)}, Outcome: outcomes[words[0]], Blocked: at(1), Element: strings.Join(words[3:], "")})
		}
	}
	return h
}

type planted struct {
	name      string
	mechanism Mechanism
	history   string
	want      ledger.Kind // empty if Redis can do the same
}

func check(t *testing.T, all []planted) {
	t.Helper()
	for _, tt := range all {
		var got, want []ledger.Kind
		for _, f := range parse(tt.mechanism, tt.history).Check() {
			got = append(got, f.Kind)
		}
		if tt.want != "" {
			want = append(want, tt.want)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", tt.name, got, want)
		}
	}
}

func TestSleepingWaiters(t *testing.T) {
	const lost = "release 10 20 x; asleep 5 99; free; "
	check(t, []planted{
		{"lost signal", Signal, lost, ledger.Asleep},
		{"lost message", Message, lost, ledger.Asleep},
		{"stalled queue", Queue, "release 10 20; asleep 0 99; free", ledger.Asleep},
		{"permit in the list", Permit, "release 10 20 x; asleep 30 99; free; remaining x", ledger.Asleep},
		{"two sleepers are one finding", Signal, lost + "asleep 6 99", ledger.Asleep},
		{"failed release that took effect", Signal, "failed 10 20 x; asleep 5 99; free", ledger.Asleep},
		{"another waiter got the previous signal", Signal, "release 1 2 x; woken 1 3 x; " + lost, ledger.Asleep},
		{"another waiter left before the release", Signal, lost + "nothing 1 9; left 8 0", ledger.Asleep},
		{"another waiter left after the reply", Signal, lost + "nothing 1 22; left 21 0", ledger.Asleep},
		{"another waiter got nil from a stopping proxy", Signal, lost + "nothing 1 15", ledger.Asleep},
		{"another connection broke before the release", Signal, lost + "unknown 1 9", ledger.Asleep},
		{"another subscriber got the message", Message, lost + "woken 1 21", ledger.Asleep},

		{"no release", Signal, "asleep 5 99; taken", ""},
		{"the job ended early", Signal, "release 10 20 x; asleep 5 21", ""},
		{"blocked too late", Signal, "release 10 20 x; asleep 11 99; free", ""},
		{"subscribed too late", Message, "release 10 20; asleep 11 99; free", ""},
		{"never seen blocked", Signal, "release 10 20 x; asleep 0 99; free", ""},
		{"another waiter got the signal", Signal, lost + "woken 1 21 x", ""},
		{"the signal was written as its client left", Signal, lost + "woken 1 23 x; left 21 30", ""},
		{"another waiter left during the release", Signal, lost + "nothing 1 22; left 15 0", ""},
		{"another connection broke after the release", Signal, lost + "unknown 1 21", ""},
	})
}

func TestLockThatStaysHeld(t *testing.T) {
	check(t, []planted{
		{"after a release", Signal, "release 10 20 x; asleep 5 99; taken", ledger.Stuck},
		{"for a waiter that was denied", Queue, "release 10 20; asleep 0 99; nothing 0 22; left 21 0; taken", ledger.Stuck},
		{"after an interrupted release", Signal, "interrupted 10 20 x; asleep 5 99; taken", ""},
		{"perhaps for an interrupted waiter", Queue, "release 10 20; asleep 0 99; unknown 0 22; taken", ""},
	})
}

func TestElementsAreNeitherInventedNorRepeated(t *testing.T) {
	check(t, []planted{
		{"invented", Signal, "release 10 20 x; woken 1 21 y", ledger.Wrong},
		{"before its push", Signal, "release 10 20 x; woken 1 9 x", ledger.Wrong},
		{"twice", Permit, "release 10 20 x y; woken 1 21 x; woken 2 22 x", ledger.Wrong},
		{"delivered and put back", Permit, "release 10 20 x; woken 1 23 x; left 22 30; remaining x", ledger.Wrong},
		{"put back twice", Permit, "release 10 20 x; remaining x x", ledger.Wrong},
		{"a second signal before the second release", Signal, "release 10 20 1; release 30 40 1; woken 2 25 1; woken 1 21 1", ledger.Wrong},
		{"written to a client that has long left", Signal, "release 10 20 x; woken 1 31 x; left 21 30", ledger.Wrong},

		{"a signal for each release", Signal, "release 10 20 1; release 30 40 1; woken 1 15 1; remaining 1", ""},
		{"pushed by a failed command", Permit, "failed 10 20 x; woken 1 50 x; remaining", ""},
		{"a message twice", Message, "release 10 20; woken 1 21; woken 1 22", ""},
	})
}

func TestPermitsAreConserved(t *testing.T) {
	check(t, []planted{
		{"lost", Permit, "release 10 20 x y; woken 1 21 x; asleep 2 99; taken; remaining", ledger.Lost},
		{"lost with a client that left", Permit, "release 10 20 x; nothing 1 22; left 21 30; remaining", ledger.Lost},
		{"two lost with one connection", Permit, "release 10 20 x y; unknown 1 21; remaining", ledger.Lost},
		{"lost after the connection broke", Permit, "release 10 20 x; unknown 1 9; remaining", ledger.Lost},

		{"delivered or remaining", Permit, "release 10 20 x y; woken 1 21 y; remaining x", ""},
		{"each lost with a connection", Permit, "release 10 20 x; release 30 40 y; unknown 1 41; unknown 2 21; remaining", ""},
		{"perhaps never pushed", Permit, "interrupted 10 20 x; asleep 1 99; taken; remaining", ""},
		{"not read", Permit, "release 10 20 x", ""},
		{"a signal may expire", Signal, "release 10 20 x; remaining", ""},
	})
}
