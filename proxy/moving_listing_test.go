package proxy

import (
	"context"
	"errors"
	"io"
	"testing"

	"redlock-proxy/redlock/masters"
	"redlock-proxy/redlock/membership"
)

// slowListing lets a test act while the masters are listed.
type slowListing struct {
	*placed
	meanwhile chan func()
}

func (l slowListing) Keys(ctx context.Context, db int, f masters.KeyFilter) ([]string, error) {
	(<-l.meanwhile)()
	return l.placed.Keys(ctx, db, f)
}

func TestScriptListingIsWithheldAfterAMigration(t *testing.T) {
	locks := slowListing{&placed{}, make(chan func(), 1)}
	_, s, addr := runData(t, func(c *Config) {
		locks.Cluster = c.Locks.(*masters.Cluster)
		c.Locks = locks
	})
	locks.meanwhile <- func() { locks.begin(s, membership.OnData) }
	c := dial(t, addr)
	c.send(`EVAL "return redis.call('keys',KEYS[1])" 1 lock:*`)
	c.want(closingError) // the script could also have written
	if got, err := c.r.ReadString('\n'); !errors.Is(err, io.EOF) {
		t.Errorf("got %q, %v; want a disconnect", got, err)
	}
}
