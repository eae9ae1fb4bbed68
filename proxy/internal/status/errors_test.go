package status

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/fault"
	"redlock-proxy/internal/grants"
	"redlock-proxy/proxy/internal/status/locktest"
	"redlock-proxy/redlock/health"
)

type peer struct{}

func (peer) ID() int64    { return 1 }
func (peer) Addr() string { return "10.0.0.1:1" }
func (peer) Name() string { return "" }

func (peer) Identity() *grants.Identity { return new(grants.Identity) }

func words(command string) (args [][]byte) {
	for word := range strings.SplitSeq(command, "|") {
		args = append(args, []byte(word))
	}
	return args
}

func TestEveryErrorIsListedAndCounted(t *testing.T) {
	for name, tt := range map[string]struct {
		err fault.Error
		key string
	}{
		"no quorum":    {fault.Error{Cause: fault.NoQuorum, Text: "NOQUORUM too slow"}, "key"},
		"backend":      {fault.Error{Cause: fault.Backend, Text: "LOADING x"}, "key"},
		"limit":        {fault.Error{Cause: fault.Limit, Text: "OOM x"}, "key"},
		"mixed keys":   {fault.Error{Cause: fault.MixedKeys, Text: "ERR redlock-proxy: by --lock-keys"}, "key"},
		"migration":    {fault.Error{Cause: fault.Migration, Text: "ERR redlock-proxy: locks are moving"}, "key"},
		"unsupported":  {fault.Error{Cause: fault.Unsupported, Text: "ERR redlock-proxy: x is not served"}, "key"},
		"client":       {fault.Error{Cause: fault.Client, Text: "WRONGTYPE x"}, "key"},
		"before login": {fault.Error{Cause: fault.Client, Text: "NOAUTH Authentication required."}, ""}, // the key may be a password
	} {
		j := New(Config{Logger: slog.New(slog.DiscardHandler)})
		j.Fault(peer{}, words("SET|key|secret"), &tt.err, false)
		listed, counted := j.failures.latest(2), j.errors[tt.err.Cause].Load()
		if len(listed) != 1 || listed[0].key != tt.key || counted != 1 {
			t.Errorf("%s: listed as %+v, counted %d times", name, listed, counted)
		}
	}
}

func TestRedirectionIsNoFailure(t *testing.T) {
	j := New(Config{Logger: slog.New(slog.DiscardHandler)})
	j.Fault(peer{}, words("SET|key|secret"), fault.New(fault.None, "MOVED 1 proxy:6379"), false)
	if listed := j.failures.latest(1); len(listed) != 0 {
		t.Errorf("listed as %+v", listed)
	}
}

func TestMistypedAuthShowsNoPassword(t *testing.T) {
	j := New(Config{Logger: slog.New(slog.DiscardHandler)})
	for _, name := range []string{"AUTH hunter", "AUTHhunter", "AUHT hunter", "AUTH:hunter", "password=hunter", "login\thunter"} {
		j.NotServed(peer{}, []byte(name), "")
		j.Fault(peer{}, words(name+"|hunter"), fault.Invalid("ERR unknown command '"+name+"', with args beginning with: 'hunter'"), false)
	}
	j.Fault(peer{}, words("HELLO|3|hunter"), fault.Invalid("ERR Syntax error in HELLO option 'hunter'"), false)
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
	for cause, want := range map[fault.Cause]health.Tone{fault.NoQuorum: health.Act, fault.Client: health.Works} {
		j := New(Config{Locks: locktest.Three(), Logger: slog.New(slog.DiscardHandler)})
		before := j.Headline()
		for i := range 20 { // far apart, so that a slow machine does not see the failures end
			j.noteFailure(cause, &failure{at: time.Now().Add(time.Duration(i-19) * 2 * time.Second)})
		}
		h := j.Headline()
		if h.Tone != max(want, before.Tone) || !h.Ready || want == health.Act && (!strings.Contains(h.Sentence, "have failed") || strings.Contains(h.Step, "Nothing to do")) {
			t.Errorf("%s: got %+v", causeTexts[cause].label, h)
		}
	}
}

func TestNoScriptCountsWhileTheScriptIsMissing(t *testing.T) {
	loaded := false
	j := New(Config{HasScript: func([]byte) bool { return loaded }})
	for range 3 {
		j.Fault(peer{}, words("EVALSHA|"+strings.Repeat("a", 40)+"|1|key"), fault.Invalid(fault.NoScript), false)
	}
	if got := j.failures.lately(time.Now()); got[resultInvalid.String()] != 3 {
		t.Errorf("got %v without the script, want 3 invalid commands", got)
	}
	loaded = true
	if got := j.failures.lately(time.Now()); len(got) > 0 {
		t.Errorf("got %v with the script, want no failures", got)
	}
}
