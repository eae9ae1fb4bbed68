package masters

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/membership"
)

// openAsking opens a cluster whose first phase is what the test sends.
func openAsking(t *testing.T, servers []*realredis.Server) (*Cluster, chan<- membership.Phase) {
	t.Helper()
	answer := make(chan membership.Phase)
	cfg := Config{Logger: slog.New(slog.NewTextHandler(t.Output(), nil)), FirstPhase: func(ctx context.Context) membership.Phase {
		select {
		case phase := <-answer:
			return phase
		case <-ctx.Done():
			return membership.OnMasters
		}
	}}
	for _, s := range servers {
		cfg.Masters = append(cfg.Masters, Addr{Address: s.Addr})
	}
	c, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c, answer
}

func wantPhase(t *testing.T, c *Cluster, want membership.Phase) {
	t.Helper()
	awaitVoters(t, c, "123", "")
	if phase, _, known := c.Phase(); !known || phase != want {
		t.Errorf("got the phase %d (known: %v), want %d", phase, known, want)
	}
}

func TestBootstrapWaitsForTheFirstPhase(t *testing.T) {
	servers := startServers(t, 3)
	c, answer := openAsking(t, servers)
	awaitVoters(t, c, "", "scan of the data backend")
	if got := c.verdict().Summary(); got.Ready || !strings.HasPrefix(got.Sentence, "No locks yet: bootstrap waits for a scan of the data backend") {
		t.Errorf("got %+v, want the scan as the reason", got)
	}
	answer <- membership.ToData
	wantPhase(t, c, membership.ToData)

	restarted, _ := openAsking(t, servers) // it gets no answer
	wantPhase(t, restarted, membership.ToData)
}

func TestLateFirstPhaseMovesNoExistingQuorum(t *testing.T) {
	servers := startServers(t, 3)
	c, answer := openAsking(t, servers)
	awaitVoters(t, c, "", "scan of the data backend")
	wantPhase(t, openCluster(t, servers...), membership.OnMasters)
	wantPhase(t, c, membership.OnMasters)

	answer <- membership.ToData
	r := c.databases[0].reconciler
	realredis.Await(t, "the answer is taken", func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return !r.config.AwaitsPhase
	})
	r.reconcile(nil)
	wantPhase(t, c, membership.OnMasters)
}
