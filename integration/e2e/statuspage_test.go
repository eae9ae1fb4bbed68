package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"redlock-proxy/integration/internal/tier"
)

// TestStatusPageShowsAKilledMaster without being loaded again.
func TestStatusPageShowsAKilledMaster(t *testing.T) {
	tier.Set(t, tier.Variants)
	m := startMasters(t, 3)
	p := startProxy(t, m)
	b := openBrowser(t, "http://"+p.Metrics+"/")
	eval[bool](b, "window.sameLoad = true")
	b.awaits("masters", "3 of 3 vote", soon)
	state := func() string {
		return eval[string](b, fmt.Sprintf(`[...document.querySelectorAll("#masters .cards li")].find(r => r.innerText.includes(%q)).innerText`, m[1].Addr()))
	}
	if got := state(); !strings.Contains(got, "votes") {
		t.Errorf("a master that votes: %q", got)
	}

	m[1].Kill()
	b.awaits("masters", "2 of 3 vote", soon)
	eventually(t, soon, func() error {
		if got := state(); !strings.Contains(got, "down") || !strings.Contains(got, "Connection refused.") {
			return fmt.Errorf("a killed master: %q", got)
		}
		return nil
	})
	b.awaits("summary", "Locks work", soon)

	m[2].Kill()
	b.awaits("summary", "No locks available", soon)
	if title := eval[string](b, "document.title"); !strings.HasPrefix(title, "✗") {
		t.Errorf("title %q", title)
	}
	if !eval[bool](b, "window.sameLoad === true") {
		t.Error("the page was loaded again")
	}
	b.checkRequests("http://" + p.Metrics)

	p.Kill()
	b.awaits("live", "The proxy is unreachable", soon)
}

// TestStatusPageShowsLocksAndFailures, and no token.
func TestStatusPageShowsLocksAndFailures(t *testing.T) {
	tier.Set(t, tier.Stress)
	const token = "a-token-that-nobody-should-see"
	m := startMasters(t, 3)
	p, other := startProxy(t, m), startProxy(t, m)
	b := openBrowser(t, "http://"+p.Metrics+"/")
	far := dial(t, other.Addr)
	expect(t, far, "+OK", "CLIENT", "SETNAME", "far-away")
	number := on(t, far, "REDLOCK", "LOCK", "far", token, "60000")
	c := dial(t, p.Addr)
	expect(t, c, "+OK", "SET", "job:<script>alert(1)</script>", token, "NX", "PX", "30000")
	for range 3 {
		expect(t, c, "$-1", "SET", "job:<script>alert(1)</script>", "other", "NX", "PX", "30000")
	}
	on(t, c, "XADD", "h", "*", token, token)
	on(t, c, "SET", "lock:bad", token, "PX", "0")
	b.awaits("locks", "job:<script>alert(1)</script>", soon)
	b.awaits("locks", c.LocalAddr().String(), soon)
	b.awaits("locks", "3 ×", soon)
	b.awaits("locks", far.LocalAddr().String()+" far-away, through ", soon)
	b.awaits("locks", strings.TrimPrefix(number, ":"), soon)
	if locks := redisCLI(t, p.Addr, "REDLOCK LOCKS\n"); !strings.Contains(locks, far.LocalAddr().String()+" far-away, through ") || !strings.Contains(locks, number[1:]) {
		t.Errorf("REDLOCK LOCKS does not say who holds a lock through another proxy, or its number:\n%s", locks)
	}
	b.awaits("failures", "Unsupported command", soon)
	b.awaits("failures", "Invalid lock command", soon)
	// In one step: a page update may replace the element between a lookup and a click.
	eval[bool](b, `(s => (s.focus(), s.click(), true))(document.querySelector("#why-invalid summary"))`)
	b.awaits("failures", "invalid expire time", soon)
	since := b.text("failures")
	eventually(t, soon, func() error {
		if b.text("failures") == since {
			return errors.New("the failures are not updated")
		}
		return nil
	})
	if !eval[bool](b, `document.getElementById("why-invalid").open && document.activeElement.id === "why-invalid-what"`) {
		t.Error("an update folds up what was unfolded, or takes the keyboard away from it")
	}
	if html := eval[string](b, "document.documentElement.outerHTML"); strings.Contains(html, token) {
		t.Error("a token is on the page")
	}
	for _, typed := range []string{"REDLOCK LOCKS\n", "REDLOCK FAILURES\n", "REDLOCK CONTENDED\n", "INFO redlock\n"} {
		for _, proto := range []string{"-2", "-3"} {
			if got := redisCLI(t, p.Addr, typed, proto); strings.Contains(got, token) || len(got) < 40 {
				t.Errorf("%s %s: %s", proto, typed, got)
			}
		}
	}
	b.checkRequests("http://" + p.Metrics)
}

// TestStatusPageForEverybody: in each state, on a phone and a desk, light and dark, by
// keyboard and by what assistive technology sees.
func TestStatusPageForEverybody(t *testing.T) {
	tier.Set(t, tier.Variants)
	m := startMasters(t, 3, "--key-load-delay", "100000", "--loading-process-events-interval-bytes", "1024", "--rdbcompression", "no")
	p := startProxy(t, m)
	c := dial(t, p.Addr)
	long := "lock:" + strings.Repeat("long-name", 20)
	expect(t, c, "+OK", "SET", long, "t", "NX", "PX", "60000")
	expect(t, c, "$-1", "SET", long, "t", "NX", "PX", "60000")
	on(t, c, "XLEN", "n")
	b := openBrowser(t, "http://"+p.Metrics+"/")
	b.awaits("locks", "lock:", soon)
	checkLooks(t, b, "works", "Locks work: 3 of 3 masters vote.")

	for i := range 300 { // which take it half a minute to load
		expect(t, c, "+OK", "SET", fmt.Sprint("many:", i), strings.Repeat("t", 1500), "NX", "PX", "60000")
	}
	do(t, m[0].Addr(), "SAVE")
	m[0].Kill()
	started := make(chan error)
	go func() { started <- m[0].Start() }()
	checkLooks(t, b, "heals", m[0].Addr()+" does not vote (loading its dataset)")
	do(t, m[0].Addr(), "CONFIG", "SET", "key-load-delay", "0")
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	m[0].Kill()
	checkLooks(t, b, "act", "may fail: "+m[0].Addr()+" is down") // the headline, not the reason of the stop signal
	m[1].Kill()
	checkLooks(t, b, "fault", "No locks available")
	checkKeyboard(t, b)
}

// checkLooks waits until the page says that locks are so, and looks at it in each way.
func checkLooks(t *testing.T, b *browser, state, sentence string) {
	t.Helper()
	b.awaits("summary", sentence, soon)
	for _, look := range looks {
		name := state + ", " + look.name
		b.show(look.scheme, look.width, look.height)
		if got := eval[string](b, `document.querySelector("#summary > div").className`); got != "state "+state {
			t.Errorf("%s: shown as %q", name, got)
		}
		if low := eval[[]string](b, lowContrast); len(low) > 0 {
			t.Errorf("%s: too little contrast: %q", name, low)
		}
		if over := eval[int](b, "document.documentElement.scrollWidth - innerWidth"); over > 0 {
			t.Errorf("%s: the page is %d pixels too wide", name, over)
		}
		dark := eval[string](b, "getComputedStyle(document.body).backgroundColor") != "rgb(245, 246, 248)"
		if dark != (look.scheme == "dark") {
			t.Errorf("%s: dark is %v", name, dark)
		}
		checkAccessible(t, name, b.accessible())
	}
}

// checkAccessible compares the landmarks, headings and tables that assistive
// technology sees.
func checkAccessible(t *testing.T, look string, nodes []axNode) {
	t.Helper()
	for _, want := range []axNode{
		{"banner", ""}, {"main", ""}, {"contentinfo", ""}, {"status", ""},
		{"heading", "redlock-proxy"}, {"heading", "Masters"}, {"heading", "Traffic in the last 2 minutes"},
		{"heading", "Proxies"}, {"heading", "Locks"}, {"heading", "Failures in the last 5 minutes"},
		{"region", "Masters"}, {"columnheader", "Holder"}, {"button", "Pause"},
	} {
		if !slices.Contains(nodes, want) {
			t.Errorf("%s: there is no %s %q", look, want.role, want.name)
		}
	}
	count := map[string]int{}
	for _, n := range nodes {
		count[n.role]++
	}
	if count["table"] != 2 || count["rowheader"] < 2 || count["image"]+count["img"] < 2 {
		t.Errorf("%s: %v", look, count)
	}
}

// checkKeyboard goes through the page with the tabulator key: everything that
// can be operated is reached, and shows that it is.
func checkKeyboard(t *testing.T, b *browser) {
	t.Helper()
	var reached []string
	for range 4 {
		b.do(chromedp.KeyEvent(kb.Tab))
		at := eval[string](b, `(e => (e.id || e.getAttribute("href")) + (getComputedStyle(e).outlineStyle === "none" ? " without outline" : ""))(document.activeElement)`)
		reached = append(reached, at)
	}
	want := []string{"pause", "why-not_served-what", "metrics", "readyz"}
	if !slices.Equal(reached, want) {
		t.Errorf("the tabulator key reaches %q, want %q", reached, want)
	}
	b.do(chromedp.Focus("#pause"), chromedp.KeyEvent(kb.Enter))
	if live := b.text("live"); !strings.HasPrefix(live, "Paused, as of ") {
		t.Errorf("paused by keyboard: %q", live)
	}
}

// TestStatusPageWithoutScript is whole, and is loaded again by itself.
func TestStatusPageWithoutScript(t *testing.T) {
	tier.Set(t, tier.Variants)
	m := startMasters(t, 3)
	p := startProxy(t, m)
	b := openBrowser(t, "http://"+p.Metrics+"/", call(emulation.SetScriptExecutionDisabled, emulation.SetScriptExecutionDisabledParams{Value: true}))
	b.awaits("masters", "3 of 3 vote", soon)
	b.awaits("live", "As of ", soon)
	m[0].Kill()
	b.awaits("masters", "2 of 3 vote", soon)
}

// TestStatusPageAsksForThePassword of a browser, and of Prometheus.
func TestStatusPageAsksForThePassword(t *testing.T) {
	tier.Set(t, tier.Variants)
	p := startProxy(t, startMasters(t, 3), "--metrics-password", "open sesame")
	for _, path := range []string{"/", "/live", "/metrics"} {
		if code, body, err := p.Get(path); err != nil || code != http.StatusUnauthorized || strings.Contains(body, "127.0.0.1:") {
			t.Errorf("%s without a password: %d %q, %v", path, code, body, err)
		}
	}
	b := openBrowser(t, "http://operator:open%20sesame@"+p.Metrics+"/")
	b.awaits("masters", "3 of 3 vote", soon)
	b.awaits("live", "Live", soon)
}
