//go:build linux || darwin

package lockrun

import (
	"context"
	"errors"
	"time"

	"redlock-proxy/redlock/dial"
)

const (
	probePeriod  = time.Second
	probeTimeout = 3 * time.Second
	idleProbes   = 4 // in a row; a single one may fall between two holders
)

var errNotServed = errors.New("no reply, although no other client holds the lock")

// probe returns an error if the proxy at which token is queued hangs, or nil when ctx ends. It
// has its own connection, because another command on the waiting one would end the wait. A load
// balancer may connect it to another proxy, so it also checks that there is a reason to wait.
func (l *lock) probe(ctx context.Context, addr *dial.Addr, token string) error {
	c := &client{db: l.db, name: l.name}
	defer c.close()
	for idle := 0; idle < idleProbes; {
		if pause(ctx, probePeriod); ctx.Err() != nil {
			return nil
		}
		limited, cancel := context.WithTimeout(ctx, probeTimeout)
		holder, err := c.exchange(limited, addr, []string{"GET", l.cfg.Key})
		silent := err != nil && (limited.Err() != nil || isTimeout(err))
		cancel()
		if silent {
			return noReply(probeTimeout)
		}
		if idle++; err != nil || holder.Kind != 0 && holder.Text != token {
			idle = 0
		}
		if err != nil {
			c.close()
		}
	}
	return errNotServed
}
