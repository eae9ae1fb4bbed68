package proxy

import (
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"redlock-proxy/redlock/masters"
)

func TestEmbeddingWithDeprecatedNames(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	locks, err := masters.Open(masters.Config{Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	defer locks.Close()
	metrics := NewMetrics("1.0", locks)
	handler := metrics.Handler()
	expectSample(t, handler, "redlock_proxy_quorum_size 3")

	server, err := NewServer(Config{Locks: locks, Metrics: metrics, Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = server.Serve(ln) }()
	defer func() { _ = server.Shutdown(t.Context()) }()
	if err := Healthcheck(t.Context(), ln.Addr().String(), nil, "", ""); err != nil {
		t.Fatal(err)
	}
	expectSample(t, handler, "redlock_proxy_connections_accepted_total 1")
	expectSample(t, NewStatusServer(server).Handler(), "redlock_proxy_connections_accepted_total 1")
}

func expectSample(t *testing.T, h http.Handler, want string) {
	t.Helper()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if !strings.Contains(w.Body.String(), "\n"+want+"\n") {
		t.Errorf("metrics lack %q", want)
	}
}
