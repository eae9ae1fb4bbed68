package masters

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"redlock-proxy/internal/keyname"
	"redlock-proxy/redlock"
)

// Proxies read the max-expiry watermark only once a second. If the masters lose their data and the
// granting proxy stops in between, two rules protect its lock. The batch that raises the watermark
// announces that to all proxies. And because an announcement can be missed, a delayed
// restart lasts as long as the longest recent watermark.

func raiseChannel(quorum string, db int) string {
	return fmt.Sprintf("%shorizon:%s:%d", keyname.ReservedPrefix, quorum, db)
}

// raiseFormat is the TTL in milliseconds and the key.
const raiseFormat = "%d %q"

// announcement returns the channel and the message for a raise to ttl milliseconds, or nil if
// every delayed restart takes that long.
func (u *upstream) announcement(ttl int64, key []byte) []string {
	if ttl <= horizonSettles.Milliseconds() {
		return nil
	}
	if ttl <= farHorizon.Milliseconds() {
		key = nil // status names only the cause of a long wait
	}
	return []string{raiseChannel(u.config.Name, u.db), fmt.Sprintf(raiseFormat, ttl, key[:min(len(key), maxShownKey)])}
}

// hearRaise receives an announcement, which may be this proxy's own.
func (s *reconciler) hearRaise(master int, payload string) {
	var long longKey
	if _, err := fmt.Sscanf(payload, raiseFormat, &long.life, &long.name); err != nil || long.life <= 0 {
		return
	}
	long.life, long.at = min(long.life, redlock.MaxLife.Milliseconds()), s.clock.Now()
	if long.life > farHorizon.Milliseconds() && s.explainsWait(&long) {
		long.stored = long.name
		s.written.Store(&long)
	}
	s.ups[master].noteRaise(time.Duration(long.life) * time.Millisecond)
}

// recentTTL is the longest TTL that a master's watermark had in the last one or two periods of
// farHorizon. It does not age while the master is unreachable. A measurement resets it.
type recentTTL struct{ since, current, previous time.Duration }

func (r *recentTTL) note(now, ttl time.Duration) {
	if now > r.since+farHorizon {
		*r = recentTTL{since: now, previous: r.current}
	}
	r.current = max(r.current, ttl)
}

// recentHorizon returns the longest recentTTL of the members.
func (s *reconciler) recentHorizon() (ttl time.Duration) {
	for _, u := range s.ups {
		if state := u.snapshot(); state.member {
			ttl = max(ttl, state.recent.current, state.recent.previous)
		}
	}
	return ttl
}

// unheardUntil returns the expiry of a lock of the longest recent TTL that only the lost members
// stored. It was granted while a majority of the n members, all among those, still voted.
func (s *reconciler) unheardUntil(lostAt []time.Duration, n int) time.Duration {
	if len(lostAt) <= n/2 || s.off.Recent {
		return 0
	}
	slices.Sort(lostAt)
	ttl := s.recentHorizon()
	return lostAt[len(lostAt)-1-n/2] + ttl + s.drift(ttl)
}

// lostSince returns when the present connection first read the watermark without a vote, or latest.
// Before that connection, other proxies may have used the master.
func (s *upstreamState) lostSince(latest time.Duration) time.Duration {
	if s.conn == nil {
		return latest
	}
	return cmp.Or(time.Duration(s.conn.horizon.lostAt.Load()), latest)
}
