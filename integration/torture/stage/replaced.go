//go:build linux

package stage

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"redlock-proxy/integration/internal/harness"
)

const (
	// replacedWarning is part of what a proxy logs before it closes its connections after an absence.
	replacedWarning = "another proxy has served"
	// logDelay is how long a line may take from the proxy to its log.
	logDelay = 500 * time.Millisecond
)

// WasReplaced waits until a resumed proxy answers a lock command on a new connection. It then
// reports whether the running process has ever logged that it was replaced.
func (p *Proxy) WasReplaced() (bool, error) {
	err := harness.Eventually(readyTimeout, func() error {
		reply, err := harness.Do(p.Addr, "EXISTS", "absent")
		if err == nil && reply != ":0" {
			return errors.New(reply)
		}
		return err
	})
	if err != nil {
		return false, fmt.Errorf("proxy %d does not serve after its absence: %w", p.Number+1, err)
	}
	err = harness.Eventually(logDelay, func() error {
		if !strings.Contains(p.Process().Log(), replacedWarning) {
			return errors.New("no warning")
		}
		return nil
	})
	return err == nil, nil
}
