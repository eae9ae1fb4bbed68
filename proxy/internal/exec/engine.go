package exec

import (
	"time"

	"redlock-proxy/proxy/moving"
	"redlock-proxy/proxy/status"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/pubsub"
	"redlock-proxy/redlock/register"
	"redlock-proxy/resp/commands"
	"redlock-proxy/resp/keyspace"
)

// ReservedPrefix begins the keys and channels that proxies use for themselves.
const ReservedPrefix = "redlock-proxy:"

// Quorum is the part of [redlock.Quorum] that jobs use.
type Quorum interface {
	Start(op *redlock.Op, deadline time.Duration)
	Join(op, other *redlock.Op, deadline time.Duration) bool
	Claim(op *redlock.Op) bool
	Settle(op *redlock.Op)
	Abandon(op *redlock.Op)
	Now() time.Duration
	Grace(ttl int64) int64
	Fence(key, token []byte, taken bool, done func(number int64, err error))
}

// Config is what an [Engine] needs. Only Moves may be nil.
type Config struct {
	Quorum   func(db int) (Quorum, error)
	Register func(db int) (*register.Register, error)
	Bus      *pubsub.Bus
	Queue    *Queue
	Moves    *moving.Moves
	Journal  *status.Journal

	OpTimeout    time.Duration                  // for all rounds of a job
	WaitFor      func(key []byte) time.Duration // how long an acquire may queue
	OnDefaultTTL func()                         // called for each lock without a TTL
}

// Engine is the state that all connections share.
type Engine struct {
	Config
	blocked blockedClients
	watches watchIndex
}

// New returns an engine.
func New(cfg Config) *Engine {
	return &Engine{Config: cfg, blocked: blockedClients{bus: cfg.Bus}}
}

// change runs f on the keys of a group, and calls done with the committed result.
func (e *Engine) change(db int, group []byte, f func(*keyspace.Keys) any, done func(result any, err error)) {
	r, err := e.Register(db)
	if err != nil {
		done(nil, err)
		return
	}
	q, err := e.Quorum(db)
	if err != nil {
		done(nil, err)
		return
	}
	r.Do(keysOp(q, group, f, func(r register.Result, err error) {
		if failure, failed := r.Reply.(error); failed {
			err = failure
		}
		done(r.Reply, err)
	}))
}

// signal gives an empty list a short-lived element. Some release scripts wake a waiter that way.
func (e *Engine) signal(db int, list []byte) {
	done := make(chan error, 1)
	e.change(db, keyspace.Group(list), func(keys *keyspace.Keys) any {
		if r := keys.Do([][]byte{[]byte("EXISTS"), list}, time.Now()); r.Int == 0 {
			keys.Do([][]byte{[]byte("RPUSH"), list, []byte("1")}, time.Now())
			keys.Do([][]byte{[]byte("PEXPIRE"), list, []byte("1000")}, time.Now())
		}
		return nil
	}, func(_ any, err error) { done <- err })
	if <-done == nil {
		e.blocked.pushed(db, [][]byte{list})
	}
}

func (e *Engine) publish(messages []commands.Publication) {
	for _, m := range messages {
		e.Bus.Publish(string(m.Channel), string(m.Payload), nil)
	}
}
