package pubsub

import (
	"context"
	"log/slog"
	"net"
	"time"

	"redlock-proxy/redlock/dial"
)

// redialInterval is short and constant, because no other server covers an outage.
const redialInterval = 250 * time.Millisecond

// OpenSingle returns a bus over one server. connect returns an authenticated connection
// without a deadline. The bus reconnects if the server does not respond within timeout.
func OpenSingle(name string, connect func(context.Context) (net.Conn, error), timeout time.Duration, log *slog.Logger) *Bus {
	start := time.Now()
	b := Open([]dial.Addr{{Address: name}}, 0, func() time.Duration { return time.Since(start) }, log)
	l := b.links[0]
	l.dial, l.timeout = connect, timeout
	l.redial = func(ctx context.Context, serve func() time.Duration) {
		for ; ctx.Err() == nil; dial.Pause(ctx, redialInterval) {
			serve()
		}
	}
	return b
}

// OnGap sets a function that is called whenever a connection is lost or established. On a
// bus over one server, subscriptions that are ready by then may have missed messages.
func (b *Bus) OnGap(f func()) {
	for _, l := range b.links {
		l.onGap.Store(&f)
	}
}

func (l *link) reportGap() {
	if f := l.onGap.Load(); f != nil {
		(*f)()
	}
}
