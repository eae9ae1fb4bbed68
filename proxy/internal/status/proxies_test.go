package status

import (
	"html/template"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/proxy/internal/status/locktest"
	"redlock-proxy/redlock/health"
)

// readyProxy returns the profile of a healthy proxy with a data backend, after some changes.
func readyProxy(name string, changes ...func(*profile)) profile {
	p := profile{
		Name: name, Version: "1.2.3", State: stateReady, ReadyFor: time.Hour, Clients: 60, MaxClients: 200, Quorum: "redlock",
		Backend: data.Routing{Address: "data:6379", RunID: "1"}, Serves: []string{"new locks", "the data backend"},
	}
	for _, change := range changes {
		change(&p)
	}
	return p
}

func fleetOf(self profile, complete bool, others ...profile) *fleet {
	var answers []note
	for _, p := range others {
		answers = append(answers, note{Profile: p})
	}
	return newFleet(self, answers, complete)
}

func TestWhichProxyCanTakeOver(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*profile)
		want   string // in the refusal; empty if it can
	}{
		"equal":                     {func(*profile) {}, ""},
		"another version":           {func(p *profile) { p.Version = "2.0.0" }, ""},
		"more ports":                {func(p *profile) { p.Serves = append(p.Serves, "TLS") }, ""},
		"the backend's other name":  {func(p *profile) { p.Backend.Address = "10.0.0.9:6379" }, ""},
		"loopback on this host":     {func(p *profile) { p.Name, p.Local = "a:2", true }, ""},
		"loopback on another host":  {func(p *profile) { p.Local = true }, "only clients on its own host"},
		"starting":                  {func(p *profile) { p.State = stateStarting }, "the only ready proxy"},
		"unready":                   {func(p *profile) { p.State = stateUnready }, "the only ready proxy"},
		"draining":                  {func(p *profile) { p.State = stateDraining }, "the only ready proxy"},
		"a later release's state":   {func(p *profile) { p.State = "paused" }, "the only ready proxy"},
		"just ready":                {func(p *profile) { p.ReadyFor = time.Second }, "only just become ready"},
		"another quorum":            {func(p *profile) { p.Quorum = "other" }, "the only ready proxy of its application"},
		"another application":       {func(p *profile) { p.Backend.Application = "billing" }, "the only ready proxy of its application"},
		"another backend":           {func(p *profile) { p.Backend.RunID = "2" }, "the same data backend"},
		"no backend":                {func(p *profile) { p.Backend = data.Routing{} }, "the same data backend"},
		"cut off from the backend":  {func(p *profile) { p.Serves = []string{"new locks"} }, "does not serve the data backend"},
		"no room for these clients": {func(p *profile) { p.Clients = 141 }, "--maxclients"},
	} {
		ok, sentence := fleetOf(readyProxy("a:1"), true, readyProxy("b:1", tt.change)).mayStop()
		if ok != (tt.want == "") || !strings.Contains(sentence, tt.want) || strings.Contains(sentence, "OK to stop") {
			t.Errorf("%s: got %v, %q; want %q", name, ok, sentence, tt.want)
		}
	}
}

func TestMayThisProxyBeStopped(t *testing.T) {
	a, b := readyProxy("a:1"), readyProxy("b:1")
	unready := readyProxy("a:1", func(p *profile) { p.State = stateUnready })
	busy := func(p *profile) { p.Clients = 170 }
	foreign := readyProxy("z:1", func(p *profile) { p.Backend.Application = "billing" })
	fresh := readyProxy("b:1", func(p *profile) { p.ReadyFor = 0 })
	for name, tt := range map[string]struct {
		fleet *fleet
		ok    bool
		want  string
	}{
		"alone":                    {fleetOf(a, true), false, "This is the only ready proxy"},
		"alone and unready":        {fleetOf(unready, true), false, "no other proxy is ready"},
		"the other is silent":      {fleetOf(a, false), false, "no other proxy has answered"},
		"a third is silent":        {fleetOf(a, false, b), true, "b:1 can take over"},
		"only the other is ready":  {fleetOf(unready, true, b), true, "b:1 can take over"},
		"two share the clients":    {fleetOf(a, true, readyProxy("c:1", busy), readyProxy("b:1", busy)), true, "b:1 and 1 more can take over"},
		"one answer arrives twice": {fleetOf(a, true, readyProxy("b:1", busy), readyProxy("b:1", busy)), false, "--maxclients"},
		"the nearest is named":     {fleetOf(a, true, foreign, fresh), false, "b:1 cannot take over"},
	} {
		if ok, sentence := tt.fleet.mayStop(); ok != tt.ok || !strings.Contains(sentence, tt.want) {
			t.Errorf("%s: got %v, %q; want %v, %q", name, ok, sentence, tt.ok, tt.want)
		}
	}
}

func TestProfileFollowsTheProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up := locktest.New(health.Master{Name: "a:1", State: "votes", Votes: true})
		j := newJournal(up)
		wantAfterASecond := func(state proxyState, readyFor time.Duration) {
			t.Helper()
			j.Verdict()
			time.Sleep(time.Second)
			if p := j.profile(); p.State != state || p.ReadyFor != readyFor {
				t.Errorf("got %s for %v, want %s for %v", p.State, p.ReadyFor, state, readyFor)
			}
		}
		wantAfterASecond(stateStarting, 0)
		j.Listening(true)
		wantAfterASecond(stateReady, time.Second)
		wantAfterASecond(stateReady, 2*time.Second)
		j.cfg.Locks = locktest.InAllStates()
		wantAfterASecond(stateUnready, 0)
		j.cfg.Locks = up
		wantAfterASecond(stateReady, time.Second)
		j.Drain()
		wantAfterASecond(stateDraining, 0)
	})
}

func TestAnotherProxysTextCannotForgeStatus(t *testing.T) {
	hostile := "<script>\r\nok_to_stop_proxy:1\t\x1b[2J\u202e" + strings.Repeat("x", 5000)
	v := fleetOf(readyProxy("a:1"), true, readyProxy(hostile, func(p *profile) { p.Version = hostile }), profile{State: proxyState(hostile)}).view()
	var page strings.Builder
	if err := template.Must(template.New("page").Parse(pageHTML)).ExecuteTemplate(&page, "proxies", view{Proxies: v}); err != nil {
		t.Fatal(err)
	}
	if got := page.String(); strings.Contains(got, "<script>") || !strings.Contains(got, "&lt;script&gt;") {
		t.Errorf("the page does not escape the name: %s", got)
	}
	if got := v.Stop + strings.Join(v.lines(), ""); strings.ContainsAny(got, "\r\n\t\x1b\u202e") || len(got) > 3000 {
		t.Errorf("got %q", got)
	}
}

func TestEmbeddedMastersListNoProxies(t *testing.T) {
	j := newJournal(locktest.Three())
	j.cfg.EmbeddedMasters = 3
	if got := strings.Join(j.MastersTable(), "\n"); strings.Contains(got, "PROXY") || strings.Contains(got, "this proxy") {
		t.Errorf("got %s", got)
	}
	if page := fetch(NewServer(j, Options{Page: true}), "/", "").Body.String(); !strings.Contains(page, `aria-labelledby="h-proxies" hidden>`) {
		t.Error("the page shows the section of proxies")
	}
}
