package register

import (
	"container/list"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/membership"
	"redlock-proxy/redlock/register/acceptor"
)

// promise is a ballot that a quorum has promised above a chosen value, and that no turn has used.
type promise struct {
	group  string
	poll   *redlock.Poll // from before it was asked for, so a master that was admitted since has no vote
	places membership.Bitset
	record acceptor.Record
	birth  time.Duration // of the value
	exact  bool          // see state.exact
	began  time.Duration // when it was asked for
	paused time.Duration // [redlock.Config.Paused] by then

	freezes  bool
	keys     keySet
	frozenAt time.Duration
}

func (p *promise) size() int {
	n := len(p.group) + cap(p.record.Value)
	for key := range p.keys {
		n += len(key)
	}
	return n
}

// The limits of a register's promises. Beyond them the oldest are dropped, which costs their
// groups a Prepare.
const (
	maxPromises     = 1 << 15
	maxPromiseBytes = 32 << 20
)

// promises holds one promise per group, oldest first.
type promises struct {
	of       map[string]*list.Element
	queue    list.List
	bytes    int
	expiring bool // a timer will call [Register.expirePromises]
}

func (all *promises) find(group []byte) *promise {
	if e := all.of[string(group)]; e != nil {
		return e.Value.(*promise)
	}
	return nil
}

func (all *promises) add(p *promise) {
	if all.of == nil {
		all.of = map[string]*list.Element{}
	}
	all.remove(p.group)
	all.of[p.group] = all.queue.PushBack(p)
	all.bytes += p.size()
	all.dropWhile(func(*promise) bool { return len(all.of) > maxPromises || all.bytes > maxPromiseBytes })
}

func (all *promises) remove(group string) {
	if e := all.of[group]; e != nil {
		all.bytes -= all.queue.Remove(e).(*promise).size()
		delete(all.of, group)
	}
}

// dropWhile removes the oldest promises until drop reports false.
func (all *promises) dropWhile(drop func(oldest *promise) bool) {
	for e := all.queue.Front(); e != nil && drop(e.Value.(*promise)); e = all.queue.Front() {
		all.remove(e.Value.(*promise).group)
	}
}
