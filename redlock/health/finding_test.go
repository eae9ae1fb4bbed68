package health

import (
	"strings"
	"testing"
	"time"

	"redlock-proxy/redlock/membership"
)

func quorumWith(c Master) Finding { return Judge([]Master{well("a"), well("b"), c}, 3, 2) }

func TestVerdictNeverContradictsItsWorstFinding(t *testing.T) {
	healthy, resync := quorumWith(well("c")), quorumWith(masterIn("c", membership.Resynchronises, "why"))
	other := func(s Severity) Finding {
		return Finding{Name: s.String(), Severity: s, Problem: "It is " + s.String() + ".", Action: "Fix it."}
	}
	for name, tt := range map[string]struct {
		findings []Finding
		want     Summary
	}{
		"none": {[]Finding{healthy, {}}, Summary{Works, "Locks work: 3 of 3 masters vote.", "Nothing to do.", true}},
		"worst first, one action": {[]Finding{healthy, other(Warning), other(Unsafe)},
			Summary{Act, "Locks work: 3 of 3 masters vote. It is unsafe. It is warning.", "Fix it.", true}},
		"no new locks": {[]Finding{healthy, other(NoNewLocks)}, Summary{NoLocks, "No locks available. It is no_new_locks.", "Fix it.", true}},
		"outage beside a resync": {[]Finding{resync, other(Outage)},
			Summary{NoLocks, "No locks available. It is outage. c does not vote (why).", "Fix it. Do not restart any other master.", false}},
		"lowered": {[]Finding{other(Outage).AsWarning()}, Summary{Act, "Locks work. It is outage.", "Fix it.", true}},
	} {
		if got := NewVerdict(tt.findings...).Summary(); got != tt.want {
			t.Errorf("%s:\n got %+v\nwant %+v", name, got, tt.want)
		}
	}
}

func TestMemberOnlyInDatabaseZeroIsNotMissingFromTheFlag(t *testing.T) {
	c, elsewhere := well("c"), masterIn("c", membership.NoMember, "not a member")
	c.Add(1, &elsewhere)
	if f := quorumWith(c); strings.Contains(f.Problem, "--masters") || !strings.Contains(f.Action, "REDLOCK MASTERS") {
		t.Errorf("got %+v, want the unfinished change", f)
	}
}

func TestDelayedRestartsAreShownOnceWithTheLatestEnd(t *testing.T) {
	b, c := masterIn("b", membership.Outwaits, "lost; until 1"), masterIn("c", membership.Outwaits, "lost; until 2")
	b.VotesIn, c.VotesIn = time.Second, 2*time.Second
	if got, want := Judge([]Master{well("a"), b, c}, 3, 2).Problem, "b and c do not vote (lost; until 2)."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLogFollowsEachFinding(t *testing.T) {
	l := newLogged()
	found := func(s Severity, problem string) Finding {
		return Finding{Name: "x", Severity: s, State: "same", Problem: problem, Detail: "secret", Action: "Fix."}
	}
	const works = `level=INFO msg="Locks work: 3 of 3 masters vote."`
	for i, step := range []struct {
		lasts time.Duration
		Finding
		want string
	}{
		{time.Second, Finding{Name: "y", Severity: Warning, Problem: "Quiet.", Quiet: true}, works},
		{lookEvery, found(Warning, "Brief."), ""},
		{time.Second, Finding{}, ""},
		{time.Second, found(Warning, "One."), "level=WARN msg=One. finding=x what_to_do=Fix."},
		{time.Second, found(Warning, "Two."), ""},
		{time.Minute, found(Warning, "Three."), "level=WARN msg=Three. for=1m0s finding=x what_to_do=Fix."},
		{time.Second, found(Outage, "All."), `level=ERROR msg="No locks available. All." finding=x what_to_do=Fix.`},
		{time.Second, Finding{}, "level=INFO msg=resolved finding=x\n" + works},
	} {
		l.b.Reset()
		for end := l.now + step.lasts; l.now < end; l.now += lookEvery {
			l.h.check(l.now, NewVerdict(quorumWith(well("c")), step.Finding))
		}
		if got := strings.TrimSpace(l.b.String()); got != step.want {
			t.Errorf("step %d:\n got %s\nwant %s", i, got, step.want)
		}
	}
}

func TestResyncInAnotherDatabaseLeavesNoSpareMaster(t *testing.T) {
	c, elsewhere := well("c"), masterIn("c", membership.Resynchronises, "why")
	c.Add(1, &elsewhere)
	if f := quorumWith(c); !strings.Contains(f.Headline, "no other master may fail") || f.Action != "Do not restart any other master." {
		t.Errorf("of three masters: got %+v", f)
	}
	if f := Judge([]Master{well("a"), well("b"), c, well("d"), well("e")}, 5, 3); f.Action != "" {
		t.Errorf("of five masters: got %+v", f)
	}
}
