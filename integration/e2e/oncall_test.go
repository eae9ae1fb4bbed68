package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// What the proxy says to whoever is on call, with real masters. How each sentence
// reads is a unit test's business.

// linesAbout are the lines of a proxy's log that speak of a master, or of locks.
func linesAbout(p *harness.Proxy, what string) (lines []string) {
	for line := range strings.SplitSeq(p.Log(), "\n") {
		if strings.HasPrefix(line, "time=") && strings.Contains(line, what) {
			lines = append(lines, line)
		}
	}
	return lines
}

// says waits until the log has a line with all of these.
func says(t *testing.T, p *harness.Proxy, parts ...string) {
	t.Helper()
	eventually(t, soon, func() error {
		for _, line := range linesAbout(p, parts[0]) {
			all := true
			for _, part := range parts {
				all = all && strings.Contains(line, part)
			}
			if all {
				return nil
			}
		}
		return fmt.Errorf("no line of the log says %q:\n%s", parts, p.Log())
	})
}

// TestTheLogHasALineForEachChange: a start, a death, a return, a hang of which the
// reason never changes, another return.
func TestTheLogHasALineForEachChange(t *testing.T) {
	m := startMasters(t, 3, "--appendonly", "yes", "--appendfsync", "always")
	p := startProxy(t, m)
	says(t, p, "level=INFO", "Locks work: 3 of 3 masters vote.")
	m[0].Kill()
	says(t, p, "level=WARN", "Locks work, but no other master may fail: "+m[0].Addr()+" is down (connection refused).", "start the server, or correct --masters")
	if err := m[0].Start(); err != nil {
		t.Fatal(err)
	}
	says(t, p, "level=INFO", m[0].Addr()+" votes again. Locks work: 3 of 3 masters vote.", "after=")
	m[1].Freeze()
	says(t, p, "level=WARN", m[1].Addr()+" is down (not responding).")
	time.Sleep(3500 * time.Millisecond) // it is dialled again, and again there is no answer
	m[1].Thaw()
	says(t, p, "level=INFO", m[1].Addr()+" votes again. Locks work: 3 of 3 masters vote.")
	for i, most := range []int{4, 2, 0} { // the first was given the others' locks, which is said too
		got := linesAbout(p, m[i].Addr())
		if i == 0 && strings.Contains(p.Log(), "(loading its dataset)") { // one more change, if the proxy was quick to see it
			most++
		}
		if len(got) > most || len(got) < min(most, 2) {
			t.Errorf("%d lines speak of master %d, want %d at most:\n%s", len(got), i+1, most, strings.Join(got, "\n"))
		}
	}
}

// TestMastersWithoutMemoryAreNotWell: no new locks, and everybody who looks is told;
// who holds a lock keeps it. It ends by itself, without traffic.
func TestMastersWithoutMemoryAreNotWell(t *testing.T) {
	m := startMasters(t, 3)
	p := startProxy(t, m)
	c := dial(t, p.Addr)
	expect(t, c, "+OK", acquire("held", "mine", lockTTL)...)
	for _, r := range m[:2] {
		do(t, r.Addr(), "CONFIG", "SET", "maxmemory", "1")
	}
	const words = "OOM command not allowed when used memory > 'maxmemory'"
	sentence := fmt.Sprintf("No new locks available: %s and %s reject new locks (%s). Held locks can be extended and released.", m[0].Addr(), m[1].Addr(), words)
	awaitFinding(t, p, wantedFinding{"quorum", "no_new_locks", sentence, "raise maxmemory"})
	code, ready, err := p.Get("/readyz")
	if err != nil || code != 200 {
		t.Errorf("/readyz: %d, %v, want 200", code, err)
	}
	_, metrics, _ := p.Get("/metrics")
	for where, text := range map[string]string{"/readyz": ready, "REDLOCK STATUS": do(t, p.Addr, "REDLOCK", "STATUS")} {
		if !strings.Contains(text, sentence) {
			t.Errorf("%s does not say %q:\n%s", where, sentence, text)
		}
	}
	for _, want := range []string{"locks_available 0", "quorum_ready 1", fmt.Sprintf("master_refuses_locks{master=%q,reason=%q} 1", m[0].Addr(), words)} {
		if !strings.Contains(metrics, "redlock_proxy_"+want+"\n") {
			t.Errorf("the metrics lack %s", want)
		}
	}
	if got := on(t, c, acquire("new", "mine", lockTTL)...); !strings.HasPrefix(got, "-UNAVAILABLE NOQUORUM ") || !strings.Contains(got, m[0].Addr()) || strings.Count(got, ": rejects new locks: "+words) != 1 || strings.Contains(got, " 0 of 3") {
		t.Errorf("acquire: %s", got)
	}
	expect(t, c, ":1", extend("held", "mine", lockTTL)...)
	expect(t, c, "+OK", "SET", "held", "mine", "IFEQ", "mine", "PX", lockTTL)
	expect(t, c, ":1", release("held", "mine")...)
	for _, r := range m[:2] {
		do(t, r.Addr(), "CONFIG", "SET", "maxmemory", "0")
	}
	says(t, p, "level=INFO", " again. Locks work: 3 of 3 masters vote.")
}

// TestMastersThatCanNotSaveAreNotReady: they refuse extends, too.
func TestMastersThatCanNotSaveAreNotReady(t *testing.T) {
	m := startMasters(t, 3)
	p := startProxy(t, m)
	for _, r := range m[:2] {
		do(t, r.Addr(), "CONFIG", "SET", "min-replicas-to-write", "1")
	}
	says(t, p, "level=ERROR", "No locks available: ", "NOREPLICAS Not enough good replicas to write", "restore its replicas")
	if code, _, err := p.Get("/readyz"); err != nil || code != 503 {
		t.Errorf("/readyz: %d, %v, want 503", code, err)
	}
	for _, r := range m[:2] {
		do(t, r.Addr(), "CONFIG", "SET", "min-replicas-to-write", "0")
	}
	if err := p.WaitReady(soon); err != nil {
		t.Error(err)
	}
}
