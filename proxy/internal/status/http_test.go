package status

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/testenv"
	"redlock-proxy/proxy/internal/status/locktest"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/membership"
)

// get returns the status and the body of a page.
func get(t *testing.T, s *Server, path string) (int, string) {
	t.Helper()
	w := httptest.NewRecorder()
	s.Handler().ServeHTTP(w, httptest.NewRequest("GET", path, nil))
	return w.Code, w.Body.String()
}

// statusServer is one over locks, with the page.
func statusServer(locks *locktest.Locks) *Server {
	return NewServer(newJournal(locks), Options{Page: true, OpTimeout: 50 * time.Millisecond})
}

func newJournal(locks *locktest.Locks) *Journal {
	return New(Config{Version: "1.2.3", Locks: locks, Clients: clients{}, Commands: []string{"ping"}, Logger: slog.New(slog.DiscardHandler)})
}

// clients are those that a test has, by id.
type clients map[int64]Client

func (c clients) Count() int { return len(c) }

func TestStatusPages(t *testing.T) {
	locks := locktest.Three()
	s := statusServer(locks)
	for _, test := range []struct {
		path   string
		status int
		want   string
	}{
		{"/healthz", 200, "ok\n"},
		{"/readyz", 200, "Locks work, but no other master may fail: 10.0.0.3:7003 is down (connection refused).\n10.0.0.3:7003: start the server"},
		{"/", 200, "<h1>redlock-proxy</h1>"},
		{"/live", 200, `"title":"⚠ redlock-proxy"`},
		{"/metrics", 200, "# TYPE redlock_proxy_operations_total counter\n"},
		{"/nothing", 404, ""},
	} {
		status, body := get(t, s, test.path)
		if status != test.status || !strings.Contains(body, test.want) {
			t.Errorf("%s = %d %q, want %d with %q", test.path, status, body, test.status, test.want)
		}
	}
}

func TestNotReadyWithoutAQuorum(t *testing.T) {
	locks := locktest.New(
		health.Master{Name: "a:1", State: "votes", Votes: true},
		health.Master{Name: "b:1", State: "down", Cause: membership.NothingListens, Reason: "connection refused"},
		health.Master{Name: "c:1", State: "does not vote", Cause: membership.Unfit, Reason: "what it\r\nsaid"},
	)
	s := statusServer(locks)
	status, body := get(t, s, "/readyz")
	want := "No locks available, as 1 of 3 masters are up and 2 are needed: b:1 is down (connection refused), c:1 cannot be used (what it  said).\n" +
		"b:1: start the server, or correct --masters. c:1: correct --masters or the server's configuration.\n"
	if status != http.StatusServiceUnavailable || body != want {
		t.Errorf("/readyz = %d %q, want 503 %q", status, body, want)
	}
	if status, _ := get(t, s, "/readyz?any"); status != http.StatusServiceUnavailable {
		t.Errorf("/readyz?any = %d without a quorum or a data backend, want 503", status)
	}
	if status, _ := get(t, s, "/healthz"); status != 200 {
		t.Errorf("/healthz = %d without a quorum: the process is alive", status)
	}
}

// Held locks can be extended through a proxy that can grant no new ones: its
// clients have to stay.
func TestReadyWhileMastersTakeNoNewLocks(t *testing.T) {
	full := health.Master{State: "votes", Votes: true, Cause: membership.RefusesLocks, Refuses: "OOM command not allowed"}
	locks := locktest.New(full, full, health.Master{Name: "c:1", State: "votes", Votes: true})
	locks.Reports[0].Name, locks.Reports[1].Name = "a:1", "b:1"
	s := statusServer(locks)
	want := "No new locks available: a:1 and b:1 reject new locks (OOM command not allowed). Held locks can be extended and released.\n" +
		"a:1 and b:1: raise maxmemory, or remove non-lock data.\n"
	if status, body := get(t, s, "/readyz"); status != 200 || body != want {
		t.Errorf("/readyz = %d %q, want 200 %q", status, body, want)
	}
	_, metrics := get(t, s, "/metrics")
	for _, want := range []string{
		"redlock_proxy_quorum_ready 1\n", "redlock_proxy_locks_available 0\n",
		`redlock_proxy_master_refuses_locks{master="a:1",reason="OOM command not allowed"} 1`, `redlock_proxy_master_refuses_locks{master="c:1",reason=""} 0`,
	} {
		if !strings.Contains(metrics, want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
}

func TestNotReadyWhileDraining(t *testing.T) {
	locks := locktest.Three()
	s := statusServer(locks)
	s.journal.Drain()
	if status, body := get(t, s, "/readyz"); status != http.StatusServiceUnavailable || body != "shutting down\n" {
		t.Errorf("/readyz = %d %q while draining", status, body)
	}
}

func TestStatusServerEndsWithoutError(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	locks := locktest.Three()
	s := statusServer(locks)
	served := make(chan error, 1)
	go func() { served <- s.Serve(ln) }()

	reply, err := http.Get("http://" + ln.Addr().String() + "/healthz")
	if err != nil {
		t.Fatal(err)
	}
	body, _ := io.ReadAll(reply.Body)
	reply.Body.Close()
	if string(body) != "ok\n" {
		t.Errorf("/healthz = %q", body)
	}
	ctx, cancel := context.WithTimeout(context.Background(), testenv.HangTimeout)
	defer cancel()
	if err := s.Shutdown(ctx); err != nil {
		t.Errorf("Shutdown: %v", err)
	}
	if err := <-served; err != nil {
		t.Errorf("Serve: %v", err)
	}
}
