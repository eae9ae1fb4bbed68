package proxy

import (
	"strings"
	"testing"
)

func TestTakingOverALockIsNotReportedAsCaching(t *testing.T) {
	inBothStages(t, func(t *testing.T, addr string) {
		c := dialReal(t, addr)
		warned := func() bool { return strings.Contains(c.say(t, "REDLOCK STATUS"), "cache entries") }
		if wantReplies(t, c, "SETNX lock 1800000000.1 → :1", "GETSET lock 1800000000.2 → $12\r\n1800000000.1", "SET lock 1800000000.3 GET → $12\r\n1800000000.2"); warned() {
			t.Error("a write that returns the old value caused the warning")
		}
		if wantReplies(t, c, "SET page text → +OK"); !warned() {
			t.Error("a plain SET caused no warning")
		}
	})
}
