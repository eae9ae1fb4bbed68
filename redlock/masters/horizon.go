package masters

import (
	"context"
	_ "embed"
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"redlock-proxy/internal/keystore"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/dial"
	"redlock-proxy/redlock/membership"
	"redlock-proxy/redlock/register"
)

// Every master holds a horizon: a key that lives at least as long as any lock
// that was granted. When masters have forgotten their locks and there are not
// enough others to read them from, the horizon says how long to wait until none
// of them can be left: the "delayed restart" of the Redlock page, with the delay
// known instead of guessed.
//
// It is raised in the batch that needs it, ahead of the lock itself, by an
// eighth more than needed, so rarely; and once it is far, it is measured, see
// measure.go.

//go:embed horizon.lua
var horizonScript string

// horizonKey lives as long as any lock may, see above.
func horizonKey(quorum string) string { return membership.OwnKey(quorum, "horizon") }

// measuredKey is there while horizons are measured, see measure.go.
func measuredKey(quorum string) string { return membership.OwnKey(quorum, "measured") }

// raiseCommand runs it.
func raiseCommand(quorum string, ttl int64) []string {
	return []string{"EVAL", horizonScript, "2", horizonKey(quorum), measuredKey(quorum), strconv.FormatInt(ttl, 10)}
}

// reach is how far the horizon of a master reaches, as this connection has raised
// it. That is relied on for reachHolds only: whoever measures horizons waits so
// long before he looks at the locks.
type reach struct{ last atomic.Pointer[raise] }

type raise struct{ sent, until time.Duration }

const reachHolds = time.Second

func (r *reach) get(now time.Duration) time.Duration {
	if last := r.last.Load(); last != nil && now-last.sent <= reachHolds {
		return last.until
	}
	return 0
}

// forget is for a master that lost its horizon with everything else.
func (r *reach) forget() { r.last.Store(nil) }

// horizon is a Clock time up to which something is known to live.
type horizon struct{ until atomic.Int64 }

func (h *horizon) get() time.Duration { return time.Duration(h.until.Load()) }

// raise moves the horizon forward, never back.
func (h *horizon) raise(to time.Duration) {
	for {
		old := h.until.Load()
		if int64(to) <= old || h.until.CompareAndSwap(old, int64(to)) {
			return
		}
	}
}

// foreverHolds is how long a lock without an end is waited for, in milliseconds, when a
// majority of the masters has forgotten it. While it is held, horizons are kept as far
// ahead, see measure.go.
const foreverHolds int64 = 60 * 60 * 1000

// awaited is how long a key with this TTL is waited for, or less than 0 for KeepTTL.
func awaited(ttl int64) int64 {
	if ttl > 0 && redlock.IsForever(ttl) {
		return foreverHolds
	}
	return min(ttl, redlock.MaxLife.Milliseconds())
}

// horizonFor is the TTL, in milliseconds, to raise the horizon of a connection
// to before a batch whose longest TTL is longest; 0 if it is far enough.
func horizonFor(present, now time.Duration, longest int64) int64 {
	ttl := time.Duration(longest) * time.Millisecond
	if longest <= 0 || now+ttl <= present {
		return 0
	}
	return longest + longest/8 + 1
}

// longestTTL is how long a key is waited for at most that a table gives a TTL.
func longestTTL(s *redlock.Swap) int64 {
	longest := int64(0)
	for c := redlock.CaseAbsent; c <= redlock.CaseWrong; c++ {
		if l := s.Leaf(c); l.Effect == redlock.Set || l.Effect == redlock.Expire {
			longest = max(longest, awaited(l.TTL))
		}
	}
	for i := range s.And {
		longest = max(longest, awaited(s.And[i].Absent.TTL), awaited(s.And[i].Mine.TTL))
	}
	return longest
}

// horizonOver is for how many milliseconds the last of some copied keys is waited for.
func horizonOver(keys []found) int64 {
	longest := int64(0)
	for _, f := range keys {
		longest = max(longest, awaited(f.life()))
	}
	return longest
}

// life is the key's TTL. For a record that is kept without an end, it is that of its keys.
func (f *found) life() int64 {
	if !redlock.IsForever(f.ttl) || !f.isAccepted() {
		return f.ttl
	}
	value, ok := register.Value(f.record)
	// An eighth and the margins of raiseHorizon exceed the padding of any TTL.
	contents, err := keystore.Inspect(value, 0, func(ttl int64) int64 { return ttl / 8 })
	if !ok || err != nil {
		return f.ttl
	}
	return max(contents.Keys.Life(), f.lockTTL, 1)
}

// readHorizon asks the master for its horizon and remembers it.
func (u *upstream) readHorizon(conn *masterConn) error {
	sent := u.clock.Now()
	replies, end, err := conn.exchange(dial.AppendCommand(nil, "PTTL", horizonKey(u.config.Name)), 1, true)
	if err != nil {
		return err
	}
	ttl, _ := dial.Cut(replies)
	if ttl.IsError() {
		return errors.New(ttl.Text)
	}
	u.heard(conn, ttl.Int(), sent, end)
	return nil
}

// heard notes the PTTL of the horizon that a master has told, in a batch with
// this end. It stands for the master only if that has lost nothing.
func (u *upstream) heard(conn *masterConn, ttl int64, sent time.Duration, end suffix) {
	now := u.clock.Now()
	left := time.Duration(min(max(ttl, 0), redlock.MaxLife.Milliseconds())) * time.Millisecond
	votes := u.judge(conn, nil, true, nil, sent, now, end)
	known := u.memory.get()
	if end.record == nil && left > 0 && known <= now {
		defer u.changed() // else all masters may pass for new ones
	}
	if votes && now+left < known-reachHolds && u.raisedAt.Load() < int64(sent) {
		u.memory.until.Store(int64(now + left)) // it was measured
		u.longest.until.Store(int64(max(left, measuredLife)))
	} else if left > 0 {
		u.memory.raise(now + left)
		u.longest.raise(left)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if intact, _ := u.check.intact(conn.generation, end); intact {
		conn.horizonReadAt.Store(int64(sent))
	}
}

// raiseHorizon makes a master's horizon reach at least so many milliseconds.
func (p *peer) raiseHorizon(ctx context.Context, longest int64) error {
	ttl := horizonFor(0, 0, longest)
	if ttl == 0 {
		return nil
	}
	ttl += sameMargin // that copyScript may give
	sent := p.u.clock.Now()
	if err := p.io().raiseHorizon(ctx, ttl); err != nil {
		return err
	}
	p.u.raised(p.conn, ttl, sent, p.u.clock.Now())
	return nil
}

// raised notes that a batch has raised the horizon to a TTL in milliseconds.
func (u *upstream) raised(conn *masterConn, ttl int64, sent, received time.Duration) {
	conn.horizon.last.Store(&raise{sent, sent + time.Duration(ttl)*time.Millisecond})
	u.raisedAt.Store(int64(received))
	u.memory.raise(received + time.Duration(ttl)*time.Millisecond)
	u.longest.raise(time.Duration(ttl) * time.Millisecond)
}
