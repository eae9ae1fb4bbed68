//go:build linux || darwin

package lockrun

import (
	"context"
	"errors"
	"os"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/wait"
)

const (
	probePeriod  = time.Second
	probeTimeout = 3 * time.Second

	// A lock with short jobs is often free between two holders, so one that seems idle is read more often.
	idlePeriod = 100 * time.Millisecond
	idleLimit  = 3 * time.Second
)

var errNotServed = errors.New("no reply, although no other client holds the lock")

// probe returns an error if the proxy at which token is queued hangs, or nil when ctx ends. It
// needs its own client, because another command on the waiting one would end the wait. A load
// balancer may connect it to another proxy, so it also checks that there is a reason to wait.
func (c *client) probe(ctx context.Context, addr *dial.Addr, key, token string) error {
	defer c.close()
	var idleSince time.Time
	for period := probePeriod; ; {
		if _ = wait.Sleep(ctx, period); ctx.Err() != nil {
			return nil
		}
		holder, err := c.exchange(ctx, probeTimeout, addr, []string{"GET", key})
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return noReply(probeTimeout)
		}
		switch {
		case err != nil || holder.Kind != 0 && holder.Text != token:
			period = probePeriod
		case period == probePeriod:
			period, idleSince = idlePeriod, time.Now()
		case time.Since(idleSince) >= idleLimit:
			return errNotServed
		}
		if err != nil {
			c.close()
		}
	}
}
