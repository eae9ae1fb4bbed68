package status

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/internal/fault"
	"redlock-proxy/internal/grants"
	"redlock-proxy/proxy/internal/commands"
	"redlock-proxy/proxy/internal/status/locktest"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/masters"
	"redlock-proxy/redlock/membership"
)

// fetch is get with headers.
func fetch(s *Server, path, password string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", path, nil)
	if password != "" {
		r.SetBasicAuth("anybody", password)
	}
	s.Handler().ServeHTTP(w, r)
	return w
}

// fullPage is the page of a proxy that has something to show everywhere.
func fullPage(t *testing.T) *Server {
	t.Helper()
	locks := locktest.InAllStates()
	locks.OnSurvey = func(int, masters.KeyFilter, int) (masters.Survey, error) {
		return masters.Survey{Masters: 3, Need: 2, Answered: 2, Voting: true, Missing: []string{"10.0.0.2:7002: refused"}, Locks: []masters.SurveyedLock{
			{Key: "lock:<b>&", Token: 7, Values: 1, Copies: 2, TTL: 90 * time.Second},
		}}, nil
	}
	s := statusServer(locks)
	see := s.journal
	see.cfg.Queue = inLine{"lock:<b>&": 12}
	for range 30 {
		see.contended.deny(1, 0, []byte("wanted\n"), time.Now(), 1)
	}
	see.failures.note(failure{at: time.Now(), kind: "acquire", reason: "no_quorum", key: "lock:<i>", text: "1 of 3 masters <answered>", client: "10.1.1.1:5"})
	return s
}

func TestStatusPageShowsEverythingWithoutAScript(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		body := fetch(fullPage(t), "/", "").Body.String()
		for _, want := range []string{
			"10.0.0.1:7001", "<b>down</b>", "Connection refused.", "<b>Action:</b> Start the server, or correct --masters.",
			"It restarted. It votes again in at most 1m00s.", "1 of 3 vote on new locks; the quorum is 2.",
			"No locks for 1m0s at most: 10.0.0.2:7002 is down (connection refused), 10.0.0.3:7003 does not vote (it restarted).",
			"lock:&lt;b&gt;&amp;", "2/3", "unknown: no running proxy has seen it acquired or extended", "Database 0: 2 of 3 masters read, keys: 1; not read: 10.0.0.2:7002: refused.",
			`&#34;wanted\n&#34;`, "30 ×", "queued: 12, 1.2s", "No quorum within the timeout", "lock:&lt;i&gt;", "1 of 3 masters &lt;answered&gt;", "10.1.1.1:5", "Version 1.2.3",
			`aria-label="Lock commands per second now: answered 0, denied (lock held) 0, failed 0"`,
		} {
			if !strings.Contains(body, want) {
				t.Errorf("the page lacks %s", want)
			}
		}
	})
}

// Who holds what everybody waits for is one line, the first; what has ended since
// the masters were read is none.
func TestThePageShowsWhoHoldsWhatIsWanted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks := locktest.Three()
		s := statusServer(locks)
		see, mark := s.journal, grants.Hash([]byte("t"))
		locks.OnSurvey = func(int, masters.KeyFilter, int) (masters.Survey, error) {
			return masters.Survey{Masters: 3, Need: 2, Answered: 3, Voting: true, Locks: []masters.SurveyedLock{
				{Key: "calm", Token: mark, Values: 1, Copies: 3, TTL: time.Hour},
				{Key: "gone", Token: mark, Values: 1, Copies: 3, TTL: 0},
				{Key: "hot", Token: mark, Values: 1, Copies: 3, TTL: 30 * time.Second},
				{Key: "left behind", Token: mark, Values: 1, Copies: 1, Agreed: masters.Minority, TTL: time.Hour},
				{Key: "unclear", Token: mark, Values: 1, Copies: 1, Agreed: masters.Undecided, TTL: time.Minute},
			}}, nil
		}
		hot := grants.HashKey(0, []byte("hot"))
		see.grants.Put(grants.Lock{Key: hot, Token: mark}, func(g *grants.Grant) {
			g.Granted, g.Server, g.Client, g.Holder = see.grants.Now(), see.server, 5, somebodysIdentity
		})
		for id := range int64(12) {
			see.contended.deny(hot, 0, []byte("hot"), time.Now(), 100+id)
		}
		for range pageUnheld {
			see.contended.deny(7, 0, []byte("free"), time.Now(), 1)
		}
		see.contended.deny(8, 0, []byte("rarely denied"), time.Now(), 1)
		var got []string
		for _, l := range s.page.look().Locks {
			got = append(got, l.Key+": "+l.Holder+"; "+l.Denied)
		}
		want := []string{
			"hot: 10.1.1.1:5 worker, for 0s; 12 ×, to ~12 clients",
			"calm: unknown: no running proxy has seen it acquired or extended; ",
			"unclear: undecided: too few masters could be read; ",
			"free: free at the last scan; 20 ×",
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// A master that only waits for another one is not shown as at fault.
func TestThePageBlamesNoMasterForAnother(t *testing.T) {
	locks := locktest.New(
		health.Master{Name: "a:1", State: "does not vote", Cause: membership.FirstStart, Reason: "bootstrap needs all 3 masters"},
		health.Master{Name: "b:1", State: "down", Cause: membership.UnknownName, Reason: "host not found", For: 14 * time.Second},
		health.Master{Name: "c:1", State: "votes", Votes: true, Cause: membership.RefusesLocks, Refuses: "OOM command not allowed", Reason: "it rejects new locks: OOM"},
	)
	v := statusServer(locks).page.look()
	for i, want := range []masterView{
		{State: "up, waiting", Tone: "heals"},
		{State: "down", Tone: "fault", For: " for 14s", Remedy: "Start the server, correct --masters, or check DNS."},
		{State: "rejects new locks", Tone: "fault", Remedy: "Raise maxmemory, or remove non-lock data."},
	} {
		if m := v.Masters[i]; m.State != want.State || m.Tone != want.Tone || m.For != want.For || m.Remedy != want.Remedy {
			t.Errorf("%s: %+v, want %+v", m.Name, m, want)
		}
	}
}

// Green is not shown over commands that fail.
func TestThePageTellsThatCommandsFail(t *testing.T) {
	s := statusServer(locktest.New(health.Master{Name: "a:1", State: "votes", Votes: true}))
	if v := s.page.look(); v.Title() != "✓ redlock-proxy" || len(v.Findings) != 1 || v.Findings[0].Action != "Nothing to do." {
		t.Errorf("all is well: %s, %q", v.Title(), v.Findings)
	}
	for i := range 20 {
		s.journal.failing.add(fault.NoQuorum, time.Now().Add(time.Duration(i-19)*2*time.Second), 0)
	}
	if v := s.page.look(); v.Title() != "⚠ redlock-proxy" || len(v.Findings) != 2 || !strings.Contains(v.Findings[1].Problem, "have failed") {
		t.Errorf("commands keep failing: %s, %q", v.Title(), v.Findings)
	}
}

func TestFailuresAreCountedForTheLastMinutes(t *testing.T) {
	var f failures
	now := time.Unix(600, 0)
	for minute := range 10 {
		f.note(failure{at: now.Add(time.Duration(minute) * time.Minute), reason: reasonAuth})
	}
	for _, test := range []struct {
		minute time.Duration
		want   uint64
	}{{9, 5}, {11, 3}, {60, 0}} {
		if got := f.lately(now.Add(test.minute * time.Minute))[reasonAuth]; got != test.want {
			t.Errorf("in minute %d: %d, want %d", test.minute, got, test.want)
		}
	}
}

func TestThePageSaysWhatToDoAboutEveryFailure(t *testing.T) {
	reasons := []string{resultNoQuorum.String(), resultInvalid.String(), resultAbandoned.String(), reasonTooSlow, reasonNotServed, reasonAuth, reasonNoPermission}
	for what := range overruns {
		reasons = append(reasons, what.String())
	}
	for why := range rejections {
		reasons = append(reasons, why.String())
	}
	for _, reason := range reasons {
		if advice := adviceOnFailures[reason]; advice.what == "" || advice.remedy == "" {
			t.Errorf("no advice on %s", reason)
		}
	}
}

// The policy allows the page's own style and script and nothing else, and the
// page asks nobody else for anything.
func TestStatusPageIsSelfContained(t *testing.T) {
	answer := fetch(fullPage(t), "/", "")
	body, policy := answer.Body.String(), answer.Header().Get("Content-Security-Policy")
	for kind, element := range map[string]string{"script-src": "script", "style-src": "style"} {
		_, rest, _ := strings.Cut(body, "<"+element+">")
		text, _, found := strings.Cut(rest, "</"+element+">")
		if want := kind + " " + hashSource(text) + ";"; !found || !strings.Contains(policy, want) {
			t.Errorf("the policy %q lacks %q", policy, want)
		}
		if strings.Count(body, "<"+element) != 1 {
			t.Errorf("more than one %s", element)
		}
	}
	for _, want := range []string{"default-src 'none'; ", "base-uri 'none'", "form-action 'none'", "frame-ancestors 'none'"} {
		if !strings.Contains(policy, want) {
			t.Errorf("the policy %q lacks %q", policy, want)
		}
	}
	if found := regexp.MustCompile(`https?://|//[a-z]|src=|url\(|@import| style=| on[a-z]+=`).FindString(body); found != "" {
		t.Errorf("the page has %q", found)
	}
	if n := len(body); n > 32<<10 {
		t.Errorf("the page is %d bytes long", n)
	}
}

// Every table has heads, every part its heading; what is put in place by the
// script is there, by its id.
func TestStatusPageCanBeReadAloud(t *testing.T) {
	s := fullPage(t)
	body := fetch(s, "/", "").Body.String()
	if n, heads := strings.Count(body, "<table"), strings.Count(body, "<thead><tr role=\"row\"><th scope=\"col\""); n != 2 || heads != n {
		t.Errorf("%d tables, %d of them with heads", n, heads)
	}
	if rows, heads := strings.Count(body, "<tr role=\"row\">\n")+strings.Count(body, "\n<tr role=\"row\">"), strings.Count(body, `<th scope="row"`); rows != heads || rows == 0 {
		t.Errorf("%d rows, %d of them with a head", rows, heads)
	}
	for _, m := range regexp.MustCompile(`aria-labelledby="([^"]+)"`).FindAllStringSubmatch(body, -1) {
		if !strings.Contains(body, fmt.Sprintf(`<h2 id="%s">`, m[1])) {
			t.Errorf("no heading %s", m[1])
		}
	}
	var live struct {
		Title, Now string
		HTML       map[string]string
	}
	if err := json.Unmarshal(fetch(s, "/live", "").Body.Bytes(), &live); err != nil {
		t.Fatal(err)
	}
	for id, html := range live.HTML {
		if !strings.Contains(body, fmt.Sprintf(`id="%s"`, id)) || html == "" {
			t.Errorf("the part %s has no place, or is empty", id)
		}
	}
	if len(live.HTML) != len(liveParts) || live.Title != "✗ redlock-proxy" || live.Now == "" {
		t.Errorf("%+v", live)
	}
}

func TestStatusPageCanBeSwitchedOff(t *testing.T) {
	s := NewServer(newJournal(locktest.Three()), Options{})
	if body := fetch(s, "/", "").Body.String(); !strings.HasPrefix(body, "redlock-proxy\n") {
		t.Errorf("%q", body)
	}
	if code := fetch(s, "/live", "").Code; code != http.StatusNotFound {
		t.Errorf("/live: %d", code)
	}
}

func TestPasswordOfTheStatusPage(t *testing.T) {
	locks := locktest.InAllStates()
	s := NewServer(newJournal(locks), Options{Page: true, Password: "open sesame"})
	for _, test := range []struct {
		path, password string
		want           int
	}{
		{"/", "", 401}, {"/live", "", 401}, {"/metrics", "", 401}, {"/metrics", "open", 401},
		{"/", "open sesame", 200}, {"/live", "open sesame", 200}, {"/metrics", "open sesame", 200},
		{"/healthz", "", 200}, {"/readyz", "", 503},
	} {
		answer := fetch(s, test.path, test.password)
		if answer.Code != test.want || test.want == 401 && answer.Header().Get("WWW-Authenticate") == "" {
			t.Errorf("%s with %q: %d, want %d", test.path, test.password, answer.Code, test.want)
		}
		if test.want != 200 && strings.Contains(answer.Body.String(), "10.0.0.") {
			t.Errorf("%s without the password names masters: %s", test.path, answer.Body)
		}
	}
	if body := fetch(s, "/readyz", "open sesame").Body.String(); !strings.Contains(body, "10.0.0.2:7002 is down") {
		t.Errorf("/readyz with the password: %q", body)
	}
	if f := s.journal.failures.latest(5); len(f) != 1 || f[0].reason != reasonAuth || strings.Contains(fmt.Sprint(f), "open") {
		t.Errorf("a wrong password: %+v", f)
	}
}

// However many look, the masters are read by one, and not again and again.
func TestLocksAreReadSeldomForThePage(t *testing.T) {
	locks := locktest.Three()
	reads := make(chan struct{}, 100)
	locks.OnSurvey = func(int, masters.KeyFilter, int) (masters.Survey, error) {
		reads <- struct{}{}
		return masters.Survey{Masters: 3, Need: 2, Answered: 3, Voting: true}, nil
	}
	s := statusServer(locks)
	if len(reads) > 0 {
		t.Error("the masters are read though nobody looks")
	}
	for range 50 {
		if body := fetch(s, "/live", "").Body.String(); !strings.Contains(body, "No lock is held.") {
			t.Fatalf("%s", body)
		}
	}
	if n := len(reads); n != 1 {
		t.Errorf("the masters were read %d times for 50 looks", n)
	}
}

func TestHistoryShowsRatesAndTimes(t *testing.T) {
	m := newJournal(locktest.Three()).metrics
	h := newHistory(m, locktest.Three())
	now := h.at
	for i := range 200 {
		m.operation(commands.KindAcquire, resultApplied, 300*time.Microsecond)
		m.operation(commands.KindAcquire, resultHeld, 700*time.Microsecond)
		m.operation(commands.KindRelease, resultNoQuorum, 40*time.Millisecond)
		if i%100 == 99 {
			now = now.Add(2 * time.Second)
			h.take(h.read(), now)
		}
	}
	h.take(h.read(), now.Add(time.Second))
	got := h.recent()
	if len(got) != 3 {
		t.Fatalf("%d samples", len(got))
	}
	if s := got[1]; s.served != 100 || s.denied != 50 || s.failed != 50 || s.p50 < 500*time.Microsecond || s.p50 > time.Millisecond || s.p99 < 25*time.Millisecond || s.p99 > 50*time.Millisecond {
		t.Errorf("%+v", s)
	}
	if s := got[2]; s.served != 0 || s.p99 != 0 || len(s.masters) != 2 {
		t.Errorf("a second without operations: %+v", got[2])
	}
	p := plots(got, 50*time.Millisecond)
	if p[0].Scale != [3]string{"100", "50", "0"} || p[0].Lines[1].Path != "M585 80h0l5 0l5 79" || p[1].Lines[0].Path != "M585 124h0l5 0" || p[1].Limit != "M0 52H595" || p[1].Lines[1].Now != "–" {
		t.Errorf("%+v", p)
	}
	for range 2 * historyLength {
		now = now.Add(2 * time.Second)
		h.take(h.read(), now)
	}
	if n := len(h.recent()); n != historyLength {
		t.Errorf("%d samples are kept", n)
	}
}

func TestWhatAMasterIsOwed(t *testing.T) {
	for keys, want := range map[int]string{1: "repair backlog: 1 key, oldest 6s", 2: "repair backlog: 2 keys, oldest 6s"} {
		if got := owed(&health.Master{Owed: keys, OwedFor: 6 * time.Second}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestPercentHasNoExponent(t *testing.T) {
	for share, want := range map[float64]string{0: "0 %", .015: "1.5 %", 1: "100 %"} {
		if got := percent(share); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
