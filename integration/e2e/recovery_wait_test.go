package e2e

import (
	"fmt"
	"regexp"
	"testing"
	"time"
)

func TestStatusAndMetricShowTheRecoveryWait(t *testing.T) {
	advice := regexp.MustCompile(`restarted now, locking would stop for (\w+).*appendfsync always`)
	for name, tt := range map[string]struct {
		masters, flags []string
		least, most    time.Duration
	}{
		"default": {least: 24 * time.Hour, most: 28 * time.Hour},
		"limited": {flags: []string{"--max-recovery-wait", "1m"}, least: time.Minute, most: time.Minute},
		"durable": {masters: []string{"--appendonly", "yes", "--appendfsync", "always"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := startProxy(t, startMasters(t, 3, tt.masters...), tt.flags...)
			expectPart(t, do(t, p.Addr, "SET", "daily", "token", "NX", "EX", "86400"), "+OK")
			seconds, err := p.Metric("redlock_proxy_recovery_wait_seconds")
			if err != nil || seconds < tt.least.Seconds() || seconds > tt.most.Seconds() {
				t.Errorf("metric: got %v s, %v; want %v to %v", seconds, err, tt.least, tt.most)
			}
			status := fmt.Sprint(do(t, p.Addr, "REDLOCK", "STATUS"))
			match := advice.FindStringSubmatch(status)
			if (match != nil) != (tt.most > 0) {
				t.Fatalf("want advice exactly if there is a wait: %s", status)
			}
			if match == nil {
				return
			}
			if wait, err := time.ParseDuration(match[1]); err != nil || wait < tt.least || wait > tt.most {
				t.Errorf("status: got %q, want %v to %v", match[0], tt.least, tt.most)
			}
		})
	}
}
