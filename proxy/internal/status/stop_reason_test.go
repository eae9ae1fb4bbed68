package status

import (
	"fmt"
	"strings"
	"testing"

	"redlock-proxy/redlock/health"
)

// These texts also come from other proxies, through the masters.
func TestInfoOmitsTheKeysOfAStopReason(t *testing.T) {
	for reason, want := range map[string]string{
		`the masters differ (keys: 2, such as "a\") secret") and are being repaired`:   "the masters differ (keys: 2) and are being repaired",
		`written (keys: 2, such as "secret" on [::1]:1, ") secret"); move those (now)`: "written (keys: 2); move those (now)",
		"b:1 is down (connection refused)":                                             "b:1 is down (connection refused)",
	} {
		var f Fields
		if f.stop(health.Stop{Reason: reason}); !strings.Contains(fmt.Sprint(f), want) {
			t.Errorf("got %v, want %s", f, want)
		}
	}
}
