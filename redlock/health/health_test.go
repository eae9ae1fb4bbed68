package health

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"redlock-proxy/redlock/membership"
)

// masterIn is a master as it is reported, by name and what is the matter.
func masterIn(name string, c membership.Cause, reason string) Master {
	r := Master{Name: name, Cause: c, Reason: reason, Votes: c == membership.NoCause || c == membership.RefusesLocks || c == membership.RefusesWrites}
	if c == membership.RefusesLocks || c == membership.RefusesWrites {
		r.Refuses = reason
	}
	return r
}

func well(name string) Master { return masterIn(name, membership.NoCause, "") }

// The one sentence, and the one step.
func TestHealth(t *testing.T) {
	down := func(name string) Master {
		return masterIn(name, membership.NothingListens, "connection refused")
	}
	waits := func(name string, d time.Duration) Master {
		r := masterIn(name, membership.Outwaits, "it restarted without its data")
		r.VotesIn = d
		return r
	}
	const waitOrForce = "Wait; recovery is automatic. REDLOCK ADMIT ALL FORCE ends the wait now, but can give a lock a second holder and reset counters."
	const oom = "OOM command not allowed when used memory > 'maxmemory'"
	for _, tt := range []struct {
		name           string
		masters        []Master
		tone           Tone
		ready          bool
		sentence, step string
	}{
		{"all well", []Master{well("a"), well("b"), well("c")}, Works, true,
			"Locks work: 3 of 3 masters vote.", "Nothing to do."},
		{"the spare is gone", []Master{well("a"), well("b"), down("c")}, Act, true,
			"Locks work, but no other master may fail: c is down (connection refused).",
			"c: start the server, or correct --masters. Do not restart any other master."},
		{"one of two spares is gone", []Master{well("a"), well("b"), well("c"), well("d"), down("e")}, Act, true,
			"Locks work, but e is down (connection refused).", "e: start the server, or correct --masters."},
		{"it heals", []Master{well("a"), well("b"), masterIn("c", membership.Resynchronises, "it restarted without its data; resync pending")}, Heals, true,
			"Locks work, but no other master may fail: c does not vote (it restarted without its data; resync pending).",
			"Nothing to do. Do not restart any other master."},
		{"two are down", []Master{masterIn("a", membership.Waits, "it waits"), down("b"), down("c")}, NoLocks, false,
			"No locks available, as 1 of 3 masters are up and 2 are needed: b and c are down (connection refused).",
			"b and c: start the server, or correct --masters."},
		{"two are full", []Master{well("a"), masterIn("b", membership.RefusesLocks, oom), masterIn("c", membership.RefusesLocks, oom)}, NoLocks, true,
			"No new locks available: b and c reject new locks (" + oom + "). Held locks can be extended and released.",
			"b and c: raise maxmemory, or remove non-lock data."},
		{"one is full", []Master{well("a"), well("b"), masterIn("c", membership.RefusesLocks, oom)}, Act, true,
			"Locks work, but no other master may fail: c rejects new locks (" + oom + ").",
			"c: raise maxmemory, or remove non-lock data. Do not restart any other master."},
		{"two change nothing", []Master{well("a"), masterIn("b", membership.RefusesWrites, "MISCONF Redis is …"), masterIn("c", membership.RefusesWrites, "NOREPLICAS Not enough")}, NoLocks, false,
			"No locks available: b rejects new locks, extends and releases (MISCONF Redis is …), c rejects new locks, extends and releases (NOREPLICAS Not enough).",
			"b: check its disk and log; writes resume after a successful snapshot. c: restore its replicas, or set min-replicas-to-write 0."},
		{"the first start waits", []Master{masterIn("a", membership.FirstStart, "it waits"), down("b"), masterIn("c", membership.FirstStart, "it waits")}, NoLocks, false,
			"No locks yet: bootstrap needs all 3 masters, and b is down (connection refused).", "b: start the server, or correct --masters."},
		{"there are keys", []Master{masterIn("a", membership.HoldsKeys, "a holds 7 keys"), masterIn("b", membership.HoldsKeys, "a holds 7 keys"), masterIn("c", membership.HoldsKeys, "a holds 7 keys")}, NoLocks, false,
			"No locks yet: a holds 7 keys.", admitAdvice},
		{"two have forgotten", []Master{masterIn("a", membership.Waits, "it waits"), waits("b", 52*time.Second), waits("c", time.Minute)}, NoLocks, false,
			"No locks for 1m0s at most: b and c do not vote (it restarted without its data).", waitOrForce},
		{"nobody knows how long it takes", []Master{waits("a", 0), waits("b", 0), waits("c", 0)}, NoLocks, false,
			"No locks available: a, b and c do not vote (it restarted without its data).", waitOrForce},
		{"a member is not listed", []Master{well("a"), well("b")}, Act, true,
			"Locks work, but no other master may fail: 1 of the quorum's masters are missing from this proxy's --masters.",
			"Give this proxy the same --masters as the others."},
		{"one that is no member does not matter", []Master{well("a"), well("b"), well("c"), masterIn("d", membership.NoMember, "it is no member")}, Works, true,
			"Locks work: 3 of 3 masters vote.", "Nothing to do."},
	} {
		size := max(len(tt.masters), 3)
		if tt.name == "one that is no member does not matter" {
			size = 3
		}
		if got, want := summaryOf(tt.masters, size, size/2+1), (Summary{tt.tone, tt.sentence, tt.step, tt.ready}); got != want {
			t.Errorf("%s:\n got %+v\nwant %+v", tt.name, got, want)
		}
	}
}

// Whoever has to do something is told what.
func TestEveryCauseHasARemedyOrHeals(t *testing.T) {
	for c := membership.Pending; c <= membership.NoMember; c++ {
		r := masterIn("c", c, "OOM why")
		h := summaryOf([]Master{well("a"), well("b"), r}, 3, 2)
		if strings.Contains(h.Step, ": .") || strings.Contains(h.Sentence, "()") {
			t.Errorf("cause %d: %+v", c, h)
		}
	}
}

// logged is what the log says while the masters are in these states, a second each.
type logged struct {
	b   bytes.Buffer
	h   changes
	now time.Duration
}

func newLogged() *logged {
	l := &logged{h: changes{findings: map[string]*history{}}}
	l.h.log = slog.New(slog.NewTextHandler(&l.b, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}}))
	return l
}

// lasts lets a state last, and returns the lines about it.
func (l *logged) lasts(d time.Duration, masters ...Master) string {
	l.b.Reset()
	for end := l.now + d; l.now < end; l.now += lookEvery {
		l.h.check(l.now, NewVerdict(Judge(masters, 3, 2)))
	}
	return l.b.String()
}

// Each change is one line, for worse and for better.
func TestTheLogTellsEachChangeOnce(t *testing.T) {
	l := newLogged()
	a, b := well("a"), well("b")
	connecting := masterIn("c", membership.Pending, "connecting")
	for i, step := range []struct {
		lasts   time.Duration
		masters []Master
		want    string
	}{
		{time.Second, []Master{a, b, connecting}, ""},
		{time.Second, []Master{a, b, well("c")}, `level=INFO msg="Locks work: 3 of 3 masters vote."` + "\n"},
		{time.Second, []Master{a, b, connecting}, ""}, // a connection was lost for a moment
		{time.Second, []Master{a, b, well("c")}, ""},
		{50 * time.Second, []Master{a, b, masterIn("c", membership.Silent, "not responding")}, `level=WARN msg="Locks work, but no other master may fail: c is down (not responding)." what_to_do="c: check the host, the network and firewalls. Do not restart any other master."` + "\n"},
		{time.Second, []Master{a, b, connecting}, ""},
		{time.Second, []Master{a, b, well("c")}, `level=INFO msg="c votes again. Locks work: 3 of 3 masters vote." after=51.1s` + "\n"},
		{10 * time.Second, []Master{a, b, connecting}, `level=INFO msg="Locks work, but no other master may fail: c is not ready yet (connecting)." what_to_do="Nothing to do. Do not restart any other master."` + "\n"},
	} {
		if got := l.lasts(step.lasts, step.masters...); got != step.want {
			t.Errorf("step %d: the log says\n%s\nwant\n%s", i+1, got, step.want)
		}
	}
}

// A master that refused new locks has voted all the time; at a first start, none has.
func TestTheLogTellsWhatIsBetter(t *testing.T) {
	const oom = "OOM command not allowed when used memory > 'maxmemory'"
	full := func(name string) Master { return masterIn(name, membership.RefusesLocks, oom) }
	down := func(name string) Master { return masterIn(name, membership.NothingListens, "connection refused") }
	waits := func(name string) Master { return masterIn(name, membership.FirstStart, "it waits") }
	for _, tt := range []struct {
		before []Master
		want   string
	}{
		{[]Master{well("a"), well("b"), full("c")}, "c accepts locks again. "},
		{[]Master{down("a"), full("b"), full("c")}, "a votes again. b and c accept locks again. "},
		{[]Master{waits("a"), waits("b"), down("c")}, ""},
	} {
		l := newLogged()
		l.lasts(2*time.Second, tt.before...)
		if got := l.lasts(time.Second, well("a"), well("b"), well("c")); !strings.Contains(got, `msg="`+tt.want+`Locks work: 3 of 3 masters vote."`) {
			t.Errorf("got %s, want %s", got, tt.want)
		}
	}
}

func TestTheLogDoesNotSayThatARemovedMasterRecovered(t *testing.T) {
	for _, cause := range []membership.Cause{membership.NothingListens, membership.RefusesLocks} {
		l := newLogged()
		l.lasts(2*time.Second, well("a"), well("b"), masterIn("c", cause, "it fails"))
		got := l.lasts(time.Second, well("a"), well("b"), masterIn("c", membership.NoMember, "it fails"), well("d"))
		if want := `msg="Locks work: 3 of 3 masters vote."`; !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// What lasts is told again, less and less often.
func TestTheLogRemindsOfWhatLasts(t *testing.T) {
	l := newLogged()
	down := masterIn("c", membership.NothingListens, "connection refused")
	var at []time.Duration
	for l.now < 4*time.Hour {
		since := l.now
		if l.lasts(time.Minute, well("a"), well("b"), down) != "" {
			at = append(at, since)
		}
	}
	want := []time.Duration{0, time.Minute, 10 * time.Minute, time.Hour, 2 * time.Hour, 3 * time.Hour}
	if len(at) != len(want) {
		t.Fatalf("told after %v, want %v", at, want)
	}
	for i := range at {
		if at[i] != want[i] {
			t.Errorf("told after %v, want %v", at, want)
		}
	}
}

func TestEveryOutageHasAReason(t *testing.T) {
	for first := range membership.WrongName + 1 {
		for others := range membership.WrongName + 1 {
			if first == membership.NoMember || others == membership.NoMember {
				continue // the sentence then counts the members that are not listed
			}
			masters := []Master{masterIn("a", first, "why"), masterIn("b", others, "why"), masterIn("c", others, "why")}
			got := summaryOf(masters, 3, 2)
			explained := strings.Contains(got.Sentence, "why") || strings.Contains(got.Sentence, "the same server")
			if got.Tone == NoLocks && !explained {
				t.Errorf("causes %d and %d: %q gives no reason", first, others, got.Sentence)
			}
		}
	}
}

func summaryOf(masters []Master, size, need int) Summary {
	return NewVerdict(Judge(masters, size, need)).Summary()
}
