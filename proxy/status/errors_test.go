package status

import (
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/status/locktest"
	"redlock-proxy/redlock/health"
)

type peer struct{}

func (peer) ID() int64    { return 1 }
func (peer) Addr() string { return "10.0.0.1:1" }
func (peer) Name() string { return "" }

func words(command string) (args [][]byte) {
	for word := range strings.SplitSeq(command, "|") {
		args = append(args, []byte(word))
	}
	return args
}

// documentedErrors returns the first column of the manual's table of errors.
func documentedErrors(t *testing.T) (texts []string) {
	manual, err := os.ReadFile("../../docs/troubleshooting.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(manual), "| Error | Cause and action |\n|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	for row := range strings.SplitSeq(table, "\n") {
		cell, _, _ := strings.Cut(row, " | ")
		for _, m := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(cell, -1) {
			texts = append(texts, strings.Replace(m[1], "the key …", "the key 'a'", 1))
		}
	}
	if len(texts) < 20 {
		t.Fatalf("found only the errors %q", texts)
	}
	return texts
}

func TestEveryDocumentedErrorIsListedAndCounted(t *testing.T) {
	ours := regexp.MustCompile(`^(NOQUORUM [^1]|LOADING|OOM|ERR redlock-proxy|ERR the key ')`)
	for _, text := range documentedErrors(t) {
		j := New(Config{Logger: slog.New(slog.DiscardHandler)})
		j.Failed(peer{}, words("SET|key|secret"), text, false)
		if strings.HasPrefix(text, "MOVED") { // a redirection is no failure
			if listed := j.failures.latest(1); len(listed) != 0 {
				t.Errorf("%s: listed as %+v", text, listed)
			}
			continue
		}
		why, key := causeOf(text), "key"
		if strings.HasPrefix(text, "NOAUTH") {
			key = "" // it may be a password
		}
		if listed := j.failures.latest(2); len(listed) != 1 || listed[0].key != key || j.errors[why].Load() != 1 {
			t.Errorf("%s: listed as %+v, counted %d times", text, listed, j.errors[why].Load())
		}
		if (why != fault.Client) != ours.MatchString(text) {
			t.Errorf("%s has the cause %s", text, causeTexts[why].label)
		}
	}
}

// go-redis and redis-py send it on every connection, and expect most servers to reject it.
func TestHandshakeProbeIsNoFailure(t *testing.T) {
	const reply = "ERR redlock-proxy keeps locks only, CLIENT MAINT_NOTIFICATIONS is not served: there is no maintenance to announce"
	if why := causeOf(reply); why != fault.Client {
		t.Errorf("got the cause %s", causeTexts[why].label)
	}
}

func TestMistypedAuthShowsNoPassword(t *testing.T) {
	j := New(Config{Logger: slog.New(slog.DiscardHandler)})
	for _, name := range []string{"AUTH hunter", "AUTHhunter", "AUHT hunter", "AUTH:hunter", "password=hunter", "login\thunter"} {
		j.NotServed(peer{}, []byte(name), "")
		j.Failed(peer{}, words(name+"|hunter"), "ERR unknown command '"+name+"', with args beginning with: 'hunter'", false)
	}
	j.Failed(peer{}, words("HELLO|3|hunter"), "ERR Syntax error in HELLO option 'hunter'", false)
	if table := strings.Join(j.FailuresTable(100), "\n"); strings.Contains(table, "hunter") || !strings.Contains(table, "auht…") {
		t.Errorf("got %s", table)
	}
}

func TestHeadlineReportsLastingFailures(t *testing.T) {
	for name, tt := range map[string]struct {
		why      fault.Cause
		count    int
		gap, ago time.Duration
		want     string
	}{
		"steady":          {fault.MixedKeys, 40, 100 * time.Millisecond, 0, "10% of commands (40) have failed in the last 4s, mostly because they use lock keys"},
		"slow but steady": {fault.NoQuorum, 10, 5 * time.Second, 6 * time.Second, "mostly because the masters did not decide"},
		"one burst":       {fault.NoQuorum, 1000, time.Millisecond, 0, ""},
		"too few":         {fault.NoQuorum, 9, time.Second, 0, ""},
		"ended":           {fault.NoQuorum, 40, 100 * time.Millisecond, 5 * time.Second, ""},
	} {
		var f failing
		at := time.Unix(1e9, 0)
		for i := range tt.count {
			at = at.Add(tt.gap)
			f.add(tt.why, at, uint64(10*i))
		}
		n, _ := f.notice(at.Add(tt.ago), uint64(10*tt.count))
		if !strings.Contains(n.Problem, tt.want) || (n.Action == "") != (tt.want == "") {
			t.Errorf("%s: got %+v, want %q", name, n, tt.want)
		}
	}
}

func TestOnlyTheProxysFailuresChangeTheHeadline(t *testing.T) {
	for text, want := range map[string]health.Tone{"NOQUORUM too slow": health.Act, "WRONGTYPE x": health.Works, "NOSCRIPT x": health.Works, "ERR syntax error": health.Works} {
		j := New(Config{Locks: locktest.Three(), Logger: slog.New(slog.DiscardHandler)})
		before := j.Headline()
		for i := range 20 { // far apart, so that a slow machine does not see the failures end
			j.noteFailure(causeOf(text), &failure{at: time.Now().Add(time.Duration(i-19) * 2 * time.Second)})
		}
		h := j.Headline()
		if h.Tone != max(want, before.Tone) || !h.Ready || want == health.Act && (!strings.Contains(h.Sentence, "have failed") || strings.Contains(h.Step, "Nothing to do")) {
			t.Errorf("%s: got %+v", text, h)
		}
	}
}
