package masters

import (
	"errors"
	"testing"
	"time"

	"redlock-proxy/redlock/internal/rules"
)

// A lock without a holder needs a failed command that can have left it.
func TestSimulatedStuckLockNeedsItsCause(t *testing.T) {
	for command, tt := range map[string]struct {
		violation string
		want      [harms]int
	}{
		"acquire a": {want: [harms]int{harmStuck: 1}},
		"release":   {want: [harms]int{harmStuck: 1}},
		"acquire b": {"locked without a holder", [harms]int{harmError: 1}},
		"GET":       {"locked without a holder", [harms]int{harmError: 1}},
		"extend":    {"locked without a holder", [harms]int{harmRenewal: 1}},
	} {
		t.Run(command, func(t *testing.T) {
			s := stagedFault(func(e *episode) {
				e.mustApply(0, lockSwap(e.key, "a"))
				e.unknown++
				e.one.noteSymptom(inFlight, &symptom{key: e.key, command: command, err: errors.New("no reply")})
				e.verify = func() { e.checkFree(e.key) }
			})(1, rules.Off{})
			if wantViolation(t, s, tt.violation); s.count.harm[inFlight].harmed != tt.want {
				t.Errorf("got %v, want %v of %q", s.count.harm[inFlight].harmed, tt.want, harmNames)
			}
		})
	}
}

// A plain DEL must first read the lock, which fails across the cut. A release with the token need not.
func TestSimulatedLongCutBetweenZones(t *testing.T) {
	const length = 6 * time.Second
	cut := func(f *oneFault) {
		f.cfg.length, f.length = f.cfg.length-f.length+length, length
		f.cutZones()
	}
	harmOf := func(workload func(*episode)) (total harmTable) {
		for _, seed := range selectedSeeds(*simKeyspace) {
			s := oneFaultSchedule(cut, workload)(seed, rules.Off{})
			report(t, seed, s)
			total.addAll(s.count.harm)
		}
		return total
	}
	byToken, byDEL := harmOf(constantTokenRace)[anyExpected], harmOf(deletingRace)[anyExpected]
	t.Log("\n" + formatHarm("release", map[string]harmRow{"with the token": byToken, "DEL": byDEL}))
	if byToken.harmed[harmStuck] > 0 || byDEL.harmed[harmStuck] == 0 {
		t.Error("want stuck locks only after DEL; correct docs/guarantees.md if that has changed")
	}
}
