//go:build linux

package stage

import (
	"fmt"
	"os/exec"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// VotesWithin is how long the masters may take to vote and agree again after a fault has ended.
const VotesWithin = 45 * time.Second

// AwaitOKToStop waits until a proxy allows a master to be stopped, as the manual describes.
func (s *Stage) AwaitOKToStop(p *Proxy) error {
	out, err := exec.Command(s.cfg.Binary, "healthcheck", "--ok-to-stop", "--ok-to-stop-timeout", VotesWithin.String(), "--listen", p.Addr).CombinedOutput()
	if err != nil {
		return fmt.Errorf("healthcheck --ok-to-stop on proxy %d: %w\n%s", p.Number+1, err, out)
	}
	return nil
}

// AwaitVotes waits until each proxy counts the votes of exactly so many masters.
func (s *Stage) AwaitVotes(want int) error {
	for _, p := range s.Proxies {
		if err := p.awaitVotes(want); err != nil {
			return err
		}
	}
	return nil
}

func (p *Proxy) awaitVotes(want int) error {
	return harness.Eventually(readyTimeout, func() error {
		got, err := p.Process().Metric("redlock_proxy_master_votes")
		if err == nil && int(got) != want {
			err = fmt.Errorf("proxy %d counts %v votes, want %d", p.Number+1, got, want)
		}
		return err
	})
}
