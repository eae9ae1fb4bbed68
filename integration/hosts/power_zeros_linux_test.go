package hosts

import (
	"errors"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// cutWithZeros cuts the power of the masters, and leaves zeros at the end of each AOF.
func cutWithZeros(t *testing.T, masters ...*master) {
	t.Helper()
	suspendInWrite(t, masters, len(masters), anyCommand)
	cutPower(t, masters, nil, zeroedTail)
}

func (m *master) wantRefusalToStart(t *testing.T) {
	t.Helper()
	const message = "Bad file format reading the append only file"
	if err := m.Start(); !errors.Is(err, harness.ErrEnded) || !strings.Contains(m.Log(), message) {
		t.Fatalf("start: got %v, want an exit with %q", err, message)
	}
}

func TestCheckAOFRepairsZeroedTails(t *testing.T) {
	tier.Set(t, tier.Power)
	onRedis7And8(t, func(t *testing.T, server string) {
		s := startScene(t, server)
		cutWithZeros(t, s.masters...)
		for _, m := range s.masters {
			m.wantRefusalToStart(t)
			m.repairAOF(t)
		}
		bootAll(t, s.masters, nil)
		s.wantRecovery(t)
	})
}

// Each master is damaged in turn, so the first locks survive only if the resyncs copy them.
func TestMasterWithAZeroedTailCanStartEmpty(t *testing.T) {
	tier.Set(t, tier.Power)
	onRedis7And8(t, func(t *testing.T, server string) {
		s := startScene(t, server)
		for _, m := range s.masters {
			awaitOKToStop(t, s.proxies...)
			cutWithZeros(t, m)
			m.wantRefusalToStart(t)
			s.restartEmpty(t, m, s.proxies...)
		}
		s.wantRecovery(t)
	})
}

func TestRedis8CanDiscardZeroedTails(t *testing.T) {
	tier.Set(t, tier.Power)
	s := startScene(t, redis8(t), "--aof-load-corrupt-tail-max-size", "1000000")
	cutWithZeros(t, s.masters...)
	bootAll(t, s.masters, nil)
	s.wantRecovery(t)
}
