package status

import (
	"strings"
	"testing"

	"redlock-proxy/proxy/internal/migrate/movable"
	"redlock-proxy/proxy/internal/status/locktest"
)

// failedMove is a data backend whose migration has failed in the background.
type failedMove struct{}

func (failedMove) State() (string, bool) {
	return `Data backend 10.0.0.9:6379 is up. REDLOCK MOVE has failed: "lock:private" in database 0 is a stream.`, true
}

func (failedMove) Strays() (int, string) { return 0, "" }
func (failedMove) TrialLines() []string  { return nil }
func (failedMove) Usage() *movable.Usage { return new(movable.Usage) }

func TestReadyzOmitsTheKeyOfAFailedMove(t *testing.T) {
	j := newJournal(locktest.Three())
	j.cfg.Data = failedMove{}
	if _, body := get(t, NewServer(j, Options{}), "/readyz"); !strings.HasSuffix(body, "\nData backend 10.0.0.9:6379 is up.\n") {
		t.Errorf("got %q, want only the state of the backend", body)
	}
}
