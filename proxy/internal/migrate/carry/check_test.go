package carry

import (
	"net"
	"strings"
	"testing"

	"redlock-proxy/proxy/internal/data"
)

func TestProbeDoesNotBlamePermissionsForALostConnection(t *testing.T) {
	client, server := net.Pipe()
	backend, err := data.Over(t.Context(), client, 0, 2)
	if err != nil {
		t.Fatal(err)
	}
	if err := server.Close(); err != nil {
		t.Fatal(err)
	}
	l := &link{backend: backend}
	if err := l.probeBackend(); err == nil || !strings.Contains(err.Error(), "data backend is unavailable") {
		t.Errorf("got %v, want the backend reported as unavailable", err)
	}
}
