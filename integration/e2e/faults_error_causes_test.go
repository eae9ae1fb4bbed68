package e2e

import (
	"cmp"
	"fmt"
	"html"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// causeViews is how each cause appears: in REDLOCK FAILURES, in the headline and on the page.
var causeViews = map[string]struct{ reason, headline, page string }{
	"client":       {"invalid", "", "Invalid lock command"},
	"no_quorum":    {"no_quorum", "No locks available", "No quorum within the timeout"},
	"data_backend": {"data_backend", "data backend", "Data backend not usable"},
	"mixed_keys":   {"mixed_keys", "lock keys together with other keys", "Lock keys used together with other keys"},
	"migration":    {"migration", "A migration has made", "Rejected during a migration"},
	"limit":        {"limit", "exceed a limit", "Limit exceeded"},
	"unsupported":  {"unsupported", "does not support them", "Unsupported option, script or transaction"},
}

func TestEachCauseReachesEverySurface(t *testing.T) {
	t.Parallel()
	healthy, dead, left := startMasters(t, 1), startMasters(t, 1), startMasters(t, 1)
	backend, deadBackend := startRedis(t), startRedis(t)
	withData := func(r *harness.Redis) []string { return []string{"--data", r.Addr(), "--lock-keys", "lock:*"} }
	mover := startProxy(t, left, withData(startRedis(t))...)
	eventually(t, soon, func() error { return moved(t, mover.Addr, "DATA") })
	dead[0].Kill()
	var all sync.WaitGroup // the headline takes three seconds, so all cases run at once
	var cases []func()
	for _, tt := range []struct {
		cause, command, queued string
		masters, flags         []string
	}{
		{cause: "client", command: "EXPIRE lock:a soon", queued: "GET", masters: healthy.addrs()},
		{cause: "no_quorum", command: "GET lock:a", masters: dead.addrs()},
		{cause: "data_backend", command: "GET other", masters: startMasters(t, 1).addrs(), flags: withData(deadBackend)},
		{cause: "mixed_keys", command: "RENAME lock:a other", masters: startMasters(t, 1).addrs(), flags: withData(backend)},
		{cause: "migration", command: "GET lock:a", masters: left.addrs()},
		{cause: "limit", command: "SET lock:a t NX PX 600000", masters: healthy.addrs(), flags: []string{"--max-ttl", "1m"}},
		{cause: "unsupported", command: "ZRANGE lock:z - + BYLEX", queued: "INFO", masters: healthy.addrs()},
	} {
		words := strings.Fields(tt.command)
		keys := slices.DeleteFunc(slices.Clone(words), func(w string) bool { return w != "other" && !strings.HasPrefix(w, "lock:") })
		for way, commands := range map[string][][]string{
			"directly":    {words},
			"script":      {append([]string{"EVAL", "return redis.call('" + strings.Join(words, "','") + "')", strconv.Itoa(len(keys))}, keys...)},
			"transaction": {{"MULTI"}, strings.Fields(cmp.Or(tt.queued, tt.command)), {"EXEC"}},
		} {
			p := startUnreadyProxy(t, tt.masters, tt.flags...)
			want := cmp.Or(map[string]string{"no_quorum": "-UNAVAILABLE", "migration": "migrating"}[tt.cause], ":0")
			awaitReplyWith(t, dial(t, p.Addr), want, "EXISTS", "lock:a")
			cases = append(cases, func() {
				t.Run(tt.cause+"/"+way, func(t *testing.T) { checkCause(t, p, tt.cause, commands) })
			})
		}
	}
	deadBackend.Kill()
	for _, run := range cases {
		all.Go(run)
	}
	all.Wait()
}

func errorCounts(t *testing.T, p *harness.Proxy) map[string]float64 {
	_, metrics, _ := p.Get("/metrics")
	counts := map[string]float64{}
	for cause := range causeViews {
		_, rest, _ := strings.Cut(metrics, fmt.Sprintf("redlock_proxy_errors_total{cause=%q} ", cause))
		value, _, _ := strings.Cut(rest, "\n")
		n, err := strconv.ParseFloat(value, 64)
		if err != nil {
			t.Fatal(err)
		}
		counts[cause] = n
	}
	return counts
}

// provoke sends commands, checks the code of each error reply, and returns their number.
func provoke(t *testing.T, c *harness.Conn, commands [][]string, unavailable bool) (n float64) {
	for _, command := range commands {
		if reply := on(t, c, command...); reply[0] == '-' {
			if n++; !strings.HasPrefix(reply, "-EXECABORT ") && strings.HasPrefix(reply, "-UNAVAILABLE ") != unavailable {
				t.Fatalf("%q: wrong code in %s", command, reply)
			}
		}
	}
	return n
}

func checkCause(t *testing.T, p *harness.Proxy, cause string, commands [][]string) {
	c, view, want, rounds := dial(t, p.Addr), causeViews[cause], errorCounts(t, p), 0
	eventually(t, 30*time.Second, func() error {
		time.Sleep(200 * time.Millisecond)
		want[cause] += provoke(t, c, commands, cause == "no_quorum" || cause == "migration")
		_, headline, err := p.Get("/readyz")
		if rounds++; rounds < 13 || !strings.Contains(headline, view.headline) {
			return fmt.Errorf("the headline lacks %q: %s, %w", view.headline, headline, err)
		}
		if cause == "client" && strings.Contains(headline, "have failed") {
			t.Errorf("a client's mistake is in the headline: %s", headline)
		}
		return nil
	})
	for label, n := range errorCounts(t, p) {
		if n != want[label] || label == cause && n < float64(rounds) {
			t.Errorf("errors_total for %s is %v after %d rounds, want %v", label, n, rounds, want[label])
		}
	}
	if failures := on(t, c, "REDLOCK", "FAILURES"); !strings.Contains(failures, "  "+view.reason+" ") {
		t.Errorf("REDLOCK FAILURES lacks %s: %s", view.reason, failures)
	}
	if _, page, err := p.Get("/"); !strings.Contains(html.UnescapeString(page), view.page) {
		t.Errorf("the page lacks %q (%v)", view.page, err)
	}
}
