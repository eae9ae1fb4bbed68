package status

import (
	"net/http/httptest"
	"strings"
	"testing"

	"redlock-proxy/proxy/internal/status/locktest"
)

func TestLocalPageIsRefusedToOtherMachines(t *testing.T) {
	s := NewServer(newJournal(locktest.Three()), Options{Page: true, LocalPage: true})
	for remote, page := range map[string]int{"127.0.0.1:1": 200, "[::1]:1": 200, "127.0.0.6:1": 403, "192.0.2.1:1": 403} {
		for path, want := range map[string]int{"/": page, "/live": page, "/metrics": 200, "/healthz": 200, "/readyz": 200} {
			w, r := httptest.NewRecorder(), httptest.NewRequest("GET", path, nil)
			r.RemoteAddr = remote
			r.Header.Set("X-Forwarded-For", "127.0.0.1")
			s.Handler().ServeHTTP(w, r)
			if w.Code != want || want == 403 && !strings.Contains(w.Body.String(), "--status-page=true") {
				t.Errorf("%s from %s: got %d %.200s, want %d", path, remote, w.Code, w.Body, want)
			}
		}
	}
}
