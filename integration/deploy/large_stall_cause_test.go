package deploy

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// These constants identify scripts of 0.6.0 in the slow log, which abbreviates long arguments.
const (
	oldScanScript     = "... (4244 more bytes)" // reads a page of keys
	oldRegisterScript = "... (5588 more bytes)"
	oldRegisterSHA    = "b0ce85ecdba2f44fa5b8bfd3f12ad8ec5db2771b"
)

const (
	// slowLogThreshold is far more than a script needs for a small value.
	slowLogThreshold = 50 * time.Millisecond

	// leastRepairTime is half of the proxies' timeout. The slow log omits the time to transfer the values.
	leastRepairTime = 500 * time.Millisecond
)

// expectOldStalls recognizes two failures that only an upgrade fixes: 0.6.0 reads many large values
// in one script, and it repairs many at once. Every failure needs one of these causes on a majority.
func expectOldStalls(t *testing.T, masters []string) *stall {
	for _, master := range masters {
		awaitReply(t, master, "+OK", "CONFIG", "SET", "slowlog-max-len", "10000",
			"slowlog-log-slower-than", fmt.Sprint(slowLogThreshold.Microseconds()))
	}
	s := newStall()
	t.Cleanup(func() {
		var logs []slowLog
		for _, master := range masters {
			reply, err := harness.Do(master, "SLOWLOG", "GET", "-1")
			must(t, err)
			logs = append(logs, parseSlowLog(reply))
		}
		for _, f := range s.failures {
			if cause := causeOfStall(logs, f.at); cause != "" {
				t.Logf("expected failure: the %s of 0.6.0 stalled the masters; %s", cause, f.what)
			} else {
				t.Errorf("0.6.0 does not explain the failure at %s: %s", f.at.Format(time.TimeOnly), f.what)
			}
		}
		if t.Failed() {
			t.Logf("slow scripts of each master: %v", logs)
		}
	})
	return s
}

// causeOfStall returns "scan", "repairs", or nothing.
func causeOfStall(logs []slowLog, failed time.Time) string {
	scanned, repaired := 0, 0
	for _, log := range logs {
		if log.oldScanBegan(failed) {
			scanned++
		}
		if log.oldRepairTime(failed) >= leastRepairTime {
			repaired++
		}
	}
	switch {
	case scanned > len(logs)/2:
		return "scan"
	case repaired > len(logs)/2:
		return "repairs"
	}
	return ""
}

// slowLog holds the slow scripts of one master.
type slowLog []slowScript

type slowScript struct {
	began  time.Time // up to a second too early, because the log has whole seconds
	took   time.Duration
	script string // its abbreviated text, or its SHA
}

func (s slowScript) String() string {
	return fmt.Sprintf("\n%s %v %s", s.began.Format(time.TimeOnly), s.took, s.script[max(0, len(s.script)-len(oldRegisterSHA)):])
}

// slowLogEntry matches an entry's end in Unix seconds, its duration in microseconds, and its script.
var slowLogEntry = regexp.MustCompile(`\[:\d+ :(\d+) :(\d+) \["\w+" "((?:[^"\\]|\\.)*)"`)

func parseSlowLog(reply string) (log slowLog) {
	for _, entry := range slowLogEntry.FindAllStringSubmatch(reply, -1) {
		end, _ := strconv.ParseInt(entry[1], 10, 64)
		took, _ := time.ParseDuration(entry[2] + "us")
		log = append(log, slowScript{time.Unix(end, 0).Add(-took), took, entry[3]})
	}
	return log
}

// oldScanBegan reports whether a scan of at least a second began before a failure.
func (l slowLog) oldScanBegan(failed time.Time) bool {
	return slices.ContainsFunc(l, func(s slowScript) bool {
		return strings.HasSuffix(s.script, oldScanScript) && s.took >= time.Second && s.began.Before(failed)
	})
}

// oldRepairTime returns how long the register script of 0.6.0 ran in the lease before a failure.
// That proxy's only client renews a small lock, so each slow run is a repair of a large value.
func (l slowLog) oldRepairTime(failed time.Time) (total time.Duration) {
	from := failed.Add(-renewedLease - time.Second) // see slowScript.began
	for _, s := range l {
		repair := s.script == oldRegisterSHA || strings.HasSuffix(s.script, oldRegisterScript)
		if repair && s.began.After(from) && s.began.Before(failed) {
			total += s.took
		}
	}
	return total
}

func TestStallNeedsItsCauseOnAMajority(t *testing.T) {
	entry := func(script string, millis int) string { // ends at second 100
		return fmt.Sprintf(`[:1 :100 :%d ["EVAL" %q "0"] "" ""] `, millis*1000, script)
	}
	scan := entry(`local own = "x"`+oldScanScript, 3000)
	repairs := entry(oldRegisterSHA, 300) + entry("local"+oldRegisterScript, 300)
	for name, tt := range map[string]struct {
		log     string
		masters int
		failed  int64
		want    string
	}{
		"during a scan":         {scan, 2, 98, "scan"},
		"before a scan":         {scan, 3, 96, ""},
		"scan on a minority":    {scan, 1, 98, ""},
		"short scan":            {entry(oldScanScript, 900), 3, 100, ""},
		"during repairs":        {repairs, 2, 100, "repairs"},
		"before repairs":        {repairs, 3, 99, ""},
		"long after repairs":    {repairs, 3, 105, ""},
		"repairs on a minority": {repairs, 1, 100, ""},
		"short repair":          {entry(oldRegisterSHA, 300), 3, 100, ""},
		"another script":        {entry("other", 2000), 3, 100, ""},
	} {
		logs := make([]slowLog, 3)
		for i := range tt.masters {
			logs[i] = parseSlowLog(tt.log)
		}
		if got := causeOfStall(logs, time.Unix(tt.failed, 0)); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}
