package proxy

import (
	"log/slog"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"redlock-proxy/proxy/internal/admin"
	"redlock-proxy/proxy/internal/status/locktest"
)

// newTestServer returns a server and a connection to it.
func newTestServer(t *testing.T, change ...func(*Config)) (*Server, *admin.Client) {
	t.Helper()
	locks := locktest.Three()
	cfg := Config{
		Listen: "127.0.0.1:6380", ProtectedMode: true, MaxClients: 10000, Version: "1.2.3",
		Logger: slog.New(slog.DiscardHandler), Locks: locks,
	}
	for _, f := range change {
		f(&cfg)
	}
	s, err := NewServer(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.cancel) // ends its background work, as Shutdown does
	return s, connect(s)
}

func withPassword(user, password string) func(*Config) {
	return func(cfg *Config) { cfg.User, cfg.RequirePass = user, password }
}

func connect(s *Server) *admin.Client {
	c := &admin.Client{}
	s.admin.Welcome(c, "127.0.0.1:5000", "127.0.0.1:6380")
	return c
}

// shown are the rows of a table, cell by cell, without the summary and the head.
func shown(lines []string) (rows [][]string) {
	for _, line := range lines[2:] {
		rows = append(rows, regexp.MustCompile(`\s{2,}`).Split(line, -1))
	}
	return rows
}

// metric is the value of a metric, given with its labels.
func metric(t testing.TB, s *Server, name string) string {
	t.Helper()
	w := httptest.NewRecorder()
	s.journal.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	_, rest, found := strings.Cut(w.Body.String(), "\nredlock_proxy_"+name+" ")
	if !found {
		t.Fatalf("there is no metric %s", name)
	}
	value, _, _ := strings.Cut(rest, "\n")
	return value
}

// say runs one command on a connection, as the session does.
func say(t *testing.T, s *Server, c *admin.Client, line string) (string, admin.Next) {
	t.Helper()
	reply, next, later := s.admin.Run(c, locktest.Words(line), nil)
	if later != nil {
		reply = later(t.Context(), nil)
	}
	return string(reply), next
}
