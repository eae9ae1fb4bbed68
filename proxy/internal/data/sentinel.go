package data

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/redis/rueidis"

	"redlock-proxy/internal/dial"
)

// discovery is the primary's address, or the reason why it is unknown.
type discovery struct {
	address string
	err     error
}

// followInterval is how often the primary is read from rueidis, which has no callback.
const followInterval = 50 * time.Millisecond

// follow keeps r.primary up to date. rueidis only discovers the primary. It never handles
// a client's command, so it cannot resend one.
func (r *Redis) follow(ctx context.Context) {
	dial.Again(ctx, func() time.Duration {
		client, err := rueidis.NewClient(r.sentinelOptions(ctx))
		if err != nil {
			r.setPrimary(discovery{err: fmt.Errorf("no Sentinel names a reachable primary: %w", err)})
			return 0
		}
		defer client.Close()
		for ; ctx.Err() == nil; dial.Pause(ctx, followInterval) {
			for address := range client.Nodes() {
				r.setPrimary(discovery{address: address})
			}
		}
		return 0
	})
}

func (r *Redis) setPrimary(found discovery) {
	switch old := r.primary.Swap(&found); {
	case old == nil:
		close(r.discovered)
	case old.address != "" && old.address != found.address:
		r.cfg.Logger.Warn("data backend failed over", "name", r.cfg.DataSentinel.Name, "from", old.address, "to", found.address)
		r.conns.retireBefore(time.Now())
		r.changes.Add(1)
		if cancel := r.reprobe.Load(); cancel != nil {
			(*cancel)()
		}
	}
}

// resolve returns the address to connect to.
func (r *Redis) resolve(ctx context.Context) (string, error) {
	if r.cfg.DataSentinel == nil {
		return r.cfg.Addr.Address, nil
	}
	select {
	case <-r.discovered:
		found := r.primary.Load()
		return found.address, found.err
	case <-time.After(dial.Timeout):
		return "", errors.New("no Sentinel has replied yet")
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

// openCandidate connects to a server that a Sentinel names as the primary. rueidis handles no failover while
// it waits for that, so a primary that the monitor cannot reach fails at once.
func (r *Redis) openCandidate(ctx context.Context, address string) (net.Conn, error) {
	if found, why := r.primary.Load(), r.whyDown(); why != "" && found != nil && found.address == address {
		return nil, errors.New(why)
	}
	return r.openAt(ctx, address)
}

// sentinelOptions makes rueidis dial through this package, so that reloaded passwords and
// certificates apply.
func (r *Redis) sentinelOptions(ctx context.Context) rueidis.ClientOption {
	s, dialer := r.cfg.DataSentinel, net.Dialer{Timeout: dial.AnswerTimeout, KeepAlive: time.Second}
	toSentinel := new(tls.Config) // only tells DialCtxFn which kind of server it dials
	return rueidis.ClientOption{
		InitAddress: s.Addresses,
		Sentinel: rueidis.SentinelOption{
			MasterSet: s.Name, Username: s.Username, Password: s.Password, Dialer: dialer, TLSConfig: toSentinel,
			TopologyRefreshInterval: time.Second, // in case +switch-master is missed
		},
		DialCtxFn: func(_ context.Context, address string, _ *net.Dialer, kind *tls.Config) (net.Conn, error) {
			if kind != toSentinel {
				return r.openCandidate(ctx, address)
			}
			conn, err := dial.Open(ctx, &dial.Addr{Address: address, TLS: r.cfg.Addr.TLS})
			if err != nil {
				return nil, err
			}
			return conn, conn.SetDeadline(time.Time{})
		},
		Dialer: dialer, ConnWriteTimeout: dial.AnswerTimeout,
		DisableCache: true, DisableRetry: true, ClientSetInfo: rueidis.DisableClientSetInfo,
		PipelineMultiplex: -1, RingScaleEachConn: 4, ReadBufferEachConn: idleBuffer, WriteBufferEachConn: idleBuffer,
	}
}
