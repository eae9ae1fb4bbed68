package exec

import (
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/keystore"
)

// A pop takes round trips, during which its client may leave. Redis would have replied before
// that, or would have served the next client, so the element is put back. BLMOVE and BRPOPLPUSH
// lose nothing, and are not undone.

// halfCloseTime tells a client that gives up from one that ends its output right after the
// command, as nc does, and still reads the reply.
const halfCloseTime = 20 * time.Millisecond

// noteIfStays sets stayed after halfCloseTime, unless the client has left or the timer was stopped.
func noteIfStays(stayed *atomic.Bool, hasLeft func() bool) *time.Timer {
	return time.AfterFunc(halfCloseTime, func() { stayed.Store(!hasLeft()) })
}

// element is what a pop has certainly removed.
type element struct {
	key   []byte
	reply keyspace.Reply

	expires bool
	left    int64     // milliseconds of the key's TTL
	at      time.Time // when that was read
}

// mustPutBack reports whether the reply has an element that the client will not receive. No byte
// of it has been written yet.
func (p *popper) mustPutBack() bool {
	state := p.conn.pipe.State()
	if p.taken == nil {
		return false
	}
	if state.Dead {
		return true
	}
	// A client that has ended its output right after the command may still read; see halfCloseTime.
	return state.Gone && (p.blocked || p.stayed.Load())
}

// putBack returns the element to its key. It is not repeated, because a write that has failed may
// still have taken effect.
func (p *popper) putBack() {
	e, done := p.taken, make(chan error, 1)
	t := &keystore.Task{Keys: [][]byte{e.key}, Run: p.restore}
	if p.slot.MayHaveMigrated() {
		done <- errors.New("its key may have migrated")
	} else {
		p.do(p.db, t, func(_ keystore.Result, err error) { done <- err })
	}
	if err := <-done; err != nil {
		p.engine.Journal.Unreturned(p.conn.client, e.key, err)
		return
	}
	p.engine.blocked.pushed(p.db, t.Keys)
}

// restore runs in the register. If the pop emptied the key, the key gets its expiry back.
func (p *popper) restore(keys *keyspace.Keys) any {
	e, now := p.taken, time.Now()
	left := e.left - now.Sub(e.at).Milliseconds()
	if e.expires && left <= 0 && !p.engine.blocked.awaits(p.db, e.key, p.keyType()) {
		return nil // it has expired meanwhile
	}
	existed := keys.LifeOf(e.key) > 0
	if r := keys.Do(p.inverse(), now); r.Kind == keyspace.Error {
		return errors.New(string(r.Text))
	}
	if !existed && e.expires {
		keys.Do([][]byte{[]byte("pexpire"), e.key, strconv.AppendInt(nil, max(left, 1), 10)}, now)
	}
	p.engine.blocked.linger(p.db, keys)
	return nil
}

// inverse returns the command that undoes the pop. A member that has been added again keeps its
// newer score.
func (p *popper) inverse() [][]byte {
	e := p.taken
	if p.keyType() == "zset" {
		member, score := e.reply.Items[0].Text, strconv.AppendFloat(nil, e.reply.Items[1].Float, 'g', -1, 64)
		return [][]byte{[]byte("zadd"), e.key, []byte("nx"), score, member}
	}
	return [][]byte{[]byte(p.take[:1] + "push"), e.key, e.reply.Text}
}
