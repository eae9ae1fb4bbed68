package masters

import (
	"cmp"
	"context"
	"redlock-proxy/redlock/masters/internal/replica"
	"time"
)

var simLeaseKey = replica.LeaseKey(simQuorum)

// TakeLease is lease_take.lua.
func (c *simIO) TakeLease(ctx context.Context, g replica.Guard, idle time.Duration) (p replica.Progress, err error) {
	var refused error
	err = c.doGuarded(ctx, replica.Guard{Record: g.Record}, func(m *simMaster) {
		if other, _, leased := m.get(simLeaseKey); leased {
			progress, ttl, marked := m.get(string(other))
			if p = replica.ParseProgress(string(progress)); marked && ttl <= replica.LeaseLife && replica.LeaseLife-ttl < idle.Milliseconds() {
				m.s.count.leased++
				refused = replica.ErrLeased
				return
			}
			m.s.count.takeovers++
			m.del(string(other))
		}
		m.s.note("m%d is leased by p%d", m.index, c.l.proxy.slot)
		m.set(g.Marker, []byte(p.String()), replica.LeaseLife)
		m.set(simLeaseKey, []byte(g.Marker), replica.LeaseLife)
	})
	return p, cmp.Or(err, refused)
}

func (c *simIO) RenewLease(ctx context.Context, marker string, p replica.Progress) error {
	return c.doLeased(ctx, marker, func(m *simMaster) {
		m.set(marker, []byte(p.String()), replica.LeaseLife)
		m.set(simLeaseKey, []byte(marker), replica.LeaseLife)
	})
}

func (c *simIO) ReleaseLease(ctx context.Context, marker string) error {
	return c.doLeased(ctx, marker, func(m *simMaster) { m.del(marker) })
}

// doLeased is lease_renew.lua. The lease is gone unless the command sets it again.
func (c *simIO) doLeased(ctx context.Context, marker string, command func(m *simMaster)) error {
	refused := replica.ErrUnmarked
	err := c.do(ctx, func(m *simMaster) {
		m.endLease(marker)
		if _, _, marked := m.get(marker); marked || m.s.cfg.skip.mark {
			refused = nil
			command(m)
		}
	})
	return cmp.Or(err, refused)
}

func (m *simMaster) endLease(marker string) {
	if holder, _, _ := m.get(simLeaseKey); string(holder) == marker {
		m.del(simLeaseKey)
	}
}
