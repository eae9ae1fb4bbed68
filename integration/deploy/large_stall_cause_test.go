package deploy

import (
	"fmt"
	"regexp"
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

	// leastStall is half of the proxies' timeout. The slow log omits the time to transfer the values.
	leastStall = 500 * time.Millisecond
)

// expectOldStalls recognizes a failure that only an upgrade fixes: 0.6.0 reads many large values
// in one script, and it repairs many at once. Each error needs its own evidence.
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
			if stalledByOldProxy(logs, f.at) {
				t.Logf("expected failure: 0.6.0 stalled the masters; %s", f.what)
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

// stalledByOldProxy reports whether 0.6.0 blocked a majority of the masters just before a failure.
func stalledByOldProxy(logs []slowLog, failed time.Time) bool {
	stalled := 0
	for _, log := range logs {
		if log.oldScriptTime(failed) >= leastStall {
			stalled++
		}
	}
	return stalled > len(logs)/2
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

// isOld reports whether the script is a scan or a repair of 0.6.0. That proxy's only client renews
// a small lock, so each slow run of its register script repairs a large value.
func (s slowScript) isOld() bool {
	return s.script == oldRegisterSHA || strings.HasSuffix(s.script, oldRegisterScript) || strings.HasSuffix(s.script, oldScanScript)
}

// oldScriptTime adds up the scripts of 0.6.0 that ran during the lease before a failure.
func (l slowLog) oldScriptTime(failed time.Time) (total time.Duration) {
	from := failed.Add(-renewedLease - time.Second) // see slowScript.began
	for _, s := range l {
		if s.isOld() && s.began.Add(s.took).After(from) && s.began.Before(failed) {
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
		want    bool
	}{
		"during a scan":         {scan, 2, 98, true},
		"before a scan":         {scan, 3, 96, false},
		"scan on a minority":    {scan, 1, 98, false},
		"short scan":            {entry(oldScanScript, 400), 3, 100, false},
		"long after a scan":     {scan, 3, 105, false},
		"during repairs":        {repairs, 2, 100, true},
		"before repairs":        {repairs, 3, 99, false},
		"long after repairs":    {repairs, 3, 105, false},
		"repairs on a minority": {repairs, 1, 100, false},
		"short repair":          {entry(oldRegisterSHA, 300), 3, 100, false},
		"another script":        {entry("other", 2000), 3, 100, false},
	} {
		logs := make([]slowLog, 3)
		for i := range tt.masters {
			logs[i] = parseSlowLog(tt.log)
		}
		if got := stalledByOldProxy(logs, time.Unix(tt.failed, 0)); got != tt.want {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}
