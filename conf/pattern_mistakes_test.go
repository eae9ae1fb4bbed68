package conf

import (
	"strings"
	"testing"
)

func TestMistakenPatternsAreReportedAndKept(t *testing.T) {
	for value, want := range map[string]string{
		"lock:":     "write 'lock:*'",
		"lock:.*":   "regular expression",
		"^lock:*":   "regular expression",
		`lock:\d+`:  "regular expression",
		"a*|b*":     "separate patterns with commas",
		"(a|b):*":   "separate patterns with commas",
		"{a,b}:*":   "braces do not list alternatives",
		"{a,b,c}:*": "braces do not list alternatives",

		"lock:*,redbeat::lock,app.lock.*,{a}:*,{*,*_,a|b:*,job:[0-9]*": "",
	} {
		for flag, kept := range map[string]func(Config) []string{
			"--lock-keys": func(c Config) []string { return c.LockKeys },
			"--data-keys": func(c Config) []string { return c.DataKeys },
		} {
			c := parse(t, []string{"--data", "cache", "--lock-keys", "x*", flag, value})
			warnings := strings.Join(c.Warnings, "\n")
			if want == "" && warnings != "" || want != "" && (len(c.Warnings) != 1 || !strings.Contains(warnings, want)) {
				t.Errorf("%s %s: got warnings %q, want %q", flag, value, warnings, want)
			}
			if got := strings.Join(kept(c), ","); got != value {
				t.Errorf("%s %s was read as %s", flag, value, got)
			}
		}
	}
}

// A pattern that matches nothing would leave its locks with Redlock, and status could not notice.
func TestMistakenConsensusKeysAreReported(t *testing.T) {
	c := parse(t, []string{"--consensus-keys", "job:*", "--consensus-keys", "leader:"})
	if len(c.Warnings) != 1 || !strings.Contains(c.Warnings[0], "write 'leader:*'") {
		t.Errorf("got warnings %q, want one about the missing *", c.Warnings)
	}
	if got, want := strings.Join(c.ConsensusKeys, ","), "job:*,leader:"; got != want {
		t.Errorf("got patterns %s, want %s", got, want)
	}
}
