//go:build linux

package caller

import (
	"fmt"
	"strings"
	"testing"

	"redlock-proxy/integration/torture/internal/padding"
	"redlock-proxy/integration/torture/ledger"
)

func TestDamagedLargeValueIsAViolation(t *testing.T) {
	const key, short = "large:32KiB:0", `["token" $-1 "token"]`
	sent := padValues(key, []string{"SET", key, "token"})[2]
	for name, value := range map[string]string{
		"intact":     sent,
		"shorter":    sent[1:],
		"no padding": "token",
		"changed":    sent[:100] + "x" + sent[101:],
		"stand-in":   strings.Repeat("\x00", len(sent)),
		"empty":      "",
	} {
		c, text := &Crew{Ledger: ledger.New()}, fmt.Sprintf("[%q $-1 %q]", sent, value)
		got, intact := c.unpadReply(key, text), value == sent
		if violations := c.Ledger.Violations(); (len(violations) == 0) != intact {
			t.Errorf("%s: got the violations %v", name, violations)
		}
		if stripped := padding.Strip(text); intact && (got != short || stripped != short) {
			t.Errorf("got %.40s and %.40s, want %s", got, stripped, short)
		}
	}
}
