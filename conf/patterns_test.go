package conf

import (
	"slices"
	"strings"
	"testing"
)

func TestMisreadDataKeysAreReportedAndKept(t *testing.T) {
	base := []string{"--masters", "a,b,c", "--data", "cache", "--lock-keys", "*:lock", "--data-keys"}
	for _, values := range [][]string{{"a:* b:*"}, {"a:*;b:*"}, {`["a:*","b:*"]`}, {"a:*,b:* # queues"}, {"a:*", "--data-keys", "b:*"}} {
		c := parse(t, slices.Concat(base, values))
		if n := c.Notices(); len(n) != 1 || !strings.Contains(n[0].Problem, "meant --data-keys 'a:*,b:*'") || !strings.Contains(n[0].Action, "MOVE DATA") {
			t.Errorf("%q: got %q, want a correction", values, n)
		}
		if got, want := strings.Join(c.DataKeys, ","), values[len(values)-1]; got != want {
			t.Errorf("%q: got the patterns %s, want %s", values, got, want)
		}
	}
	for _, value := range []string{"a:*, b:*", "'a:*,b:*'", `a\ b:*`} {
		if c := parse(t, slices.Concat(base, []string{value})); len(c.Notices()) > 0 {
			t.Errorf("%s: got %q, want no notice", value, c.Notices())
		}
	}
}

func TestMisreadDryRunIsReported(t *testing.T) {
	c := parse(t, []string{"--data", "cache", "--lock-keys", "a:*", "--try-lock-keys", "a:* b:*"})
	if len(c.Warnings) != 1 || !strings.Contains(c.Warnings[0], "meant --try-lock-keys 'a:*,b:*'") {
		t.Errorf("got %q, want a correction", c.Warnings)
	}
}
