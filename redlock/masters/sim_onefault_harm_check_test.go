package masters

import (
	"errors"
	"testing"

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
