package hosts

import (
	"strings"
	"testing"

	"redlock-proxy/integration/internal/tier"
)

// tornTransaction ends inside the last command before an EXEC. At its next start, Redis removes
// only that command, and leaves the MULTI open. Later starts then fail to replay the next MULTI.
func tornTransaction(unsynced []byte) []byte {
	exec := execCommand.FindIndex(unsynced)
	if exec == nil {
		return nil
	}
	return unsynced[:exec[0]-len("x\r\n")]
}

// startTornScene tears a transaction on every master, and starts them again without a rewrite.
func startTornScene(t *testing.T, server string) *scene {
	t.Helper()
	s := startScene(t, server)
	suspendInWrite(t, s.masters, len(s.masters), execCommand)
	cutPower(t, s.masters, nil, tornTransaction)
	for _, m := range s.masters {
		must(t, m.Start())
	}
	s.wantRecovery(t)
	return s
}

// restartCleanly shuts all masters down, and starts them again without a rewrite.
func (c *cluster) restartCleanly(t *testing.T) {
	t.Helper()
	for _, m := range c.masters {
		must(t, m.Stop())
	}
	for _, m := range c.masters {
		must(t, m.Start())
	}
}

func TestTornTransactionEndsDurability(t *testing.T) {
	tier.Set(t, tier.Power)
	onRedis7And8(t, func(t *testing.T, server string) {
		s := startTornScene(t, server)
		s.restartCleanly(t)
		for _, p := range s.proxies {
			p.await(t, "a delayed restart", func() bool { return p.inDelayedRestart(t) })
			p.await(t, "the finding aof_replay", func() bool { return p.hasMetric(t, `finding{name="aof_replay"`) })
			status := p.status(t)
			for _, want := range []string{"power cut", "BGREWRITEAOF"} {
				if !strings.Contains(status, want) {
					t.Errorf("REDLOCK STATUS lacks %q: %s", want, status)
				}
			}
			lost, _ := s.ledger.challenge(t, p) // errors are expected during the delayed restart
			wantNone(t, "locks with a second holder", lost)
		}
	})
}

func TestRewriteAfterATornTransactionKeepsDurability(t *testing.T) {
	tier.Set(t, tier.Power)
	onRedis7And8(t, func(t *testing.T, server string) {
		s := startTornScene(t, server)
		for _, m := range s.masters {
			m.rewriteAOF(t)
		}
		s.restartCleanly(t)
		s.wantRecovery(t)
	})
}
