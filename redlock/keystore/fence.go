package keystore

import (
	"bytes"
	"sync"
	"sync/atomic"

	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/register"
	"redlock-proxy/redlock/register/acceptor"
)

// A fencing token must be drawn after those of all earlier grants. There are two ways to know that:
//
//   - It is drawn while its grant exists, and stored while that still exists.
//   - It is drawn after a Prepare that found the key free, and stored with its grant by the first
//     write under that promise. No other grant can come in between. This saves an acquire one round.

// draw is a fencing token for a grant that does not exist yet.
type draw struct {
	promise acceptor.Ballot // under which the key was free
	number  atomic.Int64    // 0 unless the draw has succeeded
}

// drawsFirst reports whether an acquire waits for its fencing token before it runs. With a kept
// promise that would save no round, and the key might no longer be free.
func (g *group) drawsFirst(t *Task) bool {
	if !t.Fences || t.drawn != nil || t.unsettled() {
		return false
	}
	prepared := g.view.Promise != (acceptor.Ballot{}) && !g.view.Kept
	return prepared && g.Keys.LifeOf(t.Keys[0]) == 0
}

// awaitDraw is the step of such an acquire. The turn waits with it, so that no release overtakes it.
// If the draw fails or is slow, the acquire goes on without a token.
func (g *group) awaitDraw(t *Task) register.Result {
	s, d := g.s, &draw{promise: g.view.Promise}
	return register.Result{Awaits: func(resume func()) {
		t.drawn, resume = d, sync.OnceFunc(resume)
		s.r.Clock.AfterFunc(s.times.Recheck(s.writes.Slowest()), resume)
		s.q.Draw(bytes.Clone(t.Keys[0]), func(number int64, _ error) {
			d.number.Store(number)
			resume()
		})
	}}
}

// fenceGrant gives a lock that r has created the token that was drawn for it, if that is still valid.
func (g *group) fenceGrant(t *Task, r *run) {
	key := t.Keys[0]
	l, _ := g.Keys.Lock(key)
	valid := t.drawn != nil && (t.drawn.promise == g.view.Promise || g.s.r.Off.Drawn)
	if valid && r.Changed {
		l.Fence = t.drawn.number.Load()
		g.Keys.SetLock(key, l)
	}
	r.Lock = &l
}

// Fence is [redlock.Quorum.Fence] for a frozen key.
func (s *Store) Fence(key, token []byte, done func(number int64, err error)) {
	s.fence(key, token, keyspace.Lock{}, func(l keyspace.Lock, err error) {
		if err != nil || l.ID == 0 {
			done(0, err)
			return
		}
		s.FenceLock(key, token, &l, done)
	})
}

// FenceLock is Fence for a caller that may know the token's grant from [Result.Lock].
func (s *Store) FenceLock(key, token []byte, l *keyspace.Lock, done func(number int64, err error)) {
	switch {
	case l == nil || l.ID == 0 || !bytes.Equal(l.Token, token):
		s.Fence(key, token, done)
	case l.Fence != 0:
		done(l.Fence, nil)
	default:
		s.q.Draw(key, func(number int64, err error) {
			if err != nil {
				done(0, err)
				return
			}
			s.fence(key, token, keyspace.Lock{ID: l.ID, Fence: number}, func(l keyspace.Lock, err error) { done(l.Fence, err) })
		})
	}
}

// fence returns the lock that a token holds, or the zero Lock. If drawn names a grant, the lock
// must be that grant, and gets its fencing token unless it has one.
func (s *Store) fence(key, token []byte, drawn keyspace.Lock, done func(keyspace.Lock, error)) {
	s.Do(&Task{Keys: [][]byte{key}, ReadOnly: drawn.ID == 0, seesGrace: true, Run: func(keys *keyspace.Keys) any {
		l, isString := keys.Lock(key)
		holdsToken := isString && bytes.Equal(l.Token, token)
		drawnForOtherGrant := drawn.ID != 0 && l.ID != drawn.ID
		switch {
		case !holdsToken || drawnForOtherGrant:
			return keyspace.Lock{}
		case l.ID == 0: // the write gives it one
			keys.Touch(key)
			return nil
		case l.Fence == 0 && drawn.Fence != 0:
			l.Fence = drawn.Fence
			keys.SetLock(key, l)
			keys.Touch(key)
		}
		return l
	}, Done: func(r Result, err error) {
		if l, ok := r.Reply.(keyspace.Lock); ok || err != nil {
			done(l, err)
		} else {
			s.fence(key, token, drawn, done)
		}
	}})
}

// FenceString gets the fencing token of a lock that Redlock has granted or read. It continues
// in the register if the key has been frozen since. The token is 0 if the lock is not held.
func (s *Store) FenceString(key, token []byte, granted bool, done func(int64, error)) {
	s.q.Fence(key, token, granted, func(n int64, err error) {
		if n == 0 && err == nil {
			s.Fence(key, token, done)
		} else {
			done(n, err)
		}
	})
}
