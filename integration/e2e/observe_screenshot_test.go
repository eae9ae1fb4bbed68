package e2e

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

var screenshot = flag.String("screenshot", "", "save a PNG of the status page here, after two minutes of traffic")

// TestStatusPageScreenshot checks the page's layout in the scene that the README shows.
func TestStatusPageScreenshot(t *testing.T) {
	tier.Set(t, tier.Slow)
	m := startMasters(t, 3)
	p := startProxy(t, m, "--quorum-name", "production")
	c := dial(t, p.Addr)
	for i, key := range []string{"lock:invoice:1042", "cron:nightly-report", "leader:scheduler"} {
		holder := dial(t, p.Addr)
		expect(t, holder, "+OK", "CLIENT", "SETNAME", fmt.Sprint("worker-", i+1))
		expect(t, holder, "+OK", "SET", key, "token", "NX", "PX", fmt.Sprint((i+1)*240_000))
	}
	expect(t, c, "+OK", "SET", "lock:checkout", "token", "NX", "PX", "60000")
	for range 25 {
		expect(t, c, "$-1", "SET", "lock:checkout", "other", "NX", "PX", "60000")
	}
	expect(t, c, ":1", "DEL", "lock:checkout")
	on(t, c, "XLEN", "events")

	b := openBrowser(t, "http://"+p.Metrics+"/")
	b.show("light", 1280, 900)
	_, port, _ := strings.Cut(p.Addr, ":")
	b.awaits("identity", ":"+port+" · Quorum production (needs 2 of 3 masters)", soon)
	b.awaits("locks", "leader:scheduler", soon)
	if last := eval[string](b, `document.querySelector("#locks tbody tr:last-child th").innerText`); last != "lock:checkout" {
		t.Errorf("the last row is %s, want the free lock", last)
	}
	if !eval[bool](b, `document.getElementById("failures").offsetTop < document.getElementById("locks").offsetTop`) {
		t.Error("failures are not above the lock table")
	}
	b.show("light", 1366, 650)                // a laptop's screen of 768 lines, less the browser's bars
	eventually(t, time.Minute, func() error { // the masters come first until all is well
		if below := eval[float64](b, `document.querySelector("#locks table").getBoundingClientRect().bottom - innerHeight`); below > 0 {
			return fmt.Errorf("the lock table ends %.0f pixels below a laptop's screen", below)
		}
		return nil
	})
	b.show("light", 1280, 900)
	if *screenshot != "" {
		generateTraffic(t, c, 90*time.Second)
		m[2].Kill()
		generateTraffic(t, c, 30*time.Second)
		b.saveScreenshot(*screenshot)
	}
}

// generateTraffic acquires and releases locks, and polls one that is held.
func generateTraffic(t *testing.T, c *harness.Conn, span time.Duration) {
	t.Helper()
	pace := time.NewTicker(10 * time.Millisecond)
	defer pace.Stop()
	for end := time.Now().Add(span); time.Now().Before(end); <-pace.C {
		on(t, c, "SET", "lock:order", "other", "NX", "PX", "1000")
		on(t, c, "DELEX", "lock:order", "IFEQ", "other")
		on(t, c, "SET", "leader:scheduler", "other", "NX", "PX", "1000")
	}
}

func (b *browser) saveScreenshot(path string) {
	b.t.Helper()
	png, err := chromedp.Run(b.ctx, chromedp.FullScreenshot(100))
	if err == nil {
		err = os.WriteFile(path, png, 0o644)
	}
	if err != nil {
		b.t.Fatal(err)
	}
}
