package masters

import (
	"fmt"
	"strconv"
	"time"

	"redlock-proxy/internal/keystore"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register"
	"redlock-proxy/resp/keyspace"
)

// This file has the operations of the continuous register workload, simRegister.

// userOp starts an operation on a proxy. It may never call done if the proxy dies.
type userOp func(p *simProxy, done func(reply int, err error))

// userOps are the operations on the counter "count" and the hash lock "typed".
type userOps interface {
	increment() userOp // replies with the new value
	read() userOp
	// acquire replies with 1 if the user has got the lock for ttl milliseconds from now on.
	acquire(user int, ttl int64) userOp
	release(user int) userOp
}

// keystoreOps run as scripts in the key store, as the commands of clients do.
type keystoreOps struct{}

func (keystoreOps) increment() userOp {
	return keystoreOp("count", false, func(keys *keyspace.Keys) int { return int(callOn(keys, "INCR", "count").Int) })
}

func (keystoreOps) read() userOp {
	return keystoreOp("count", true, func(keys *keyspace.Keys) int {
		n, _ := strconv.Atoi(string(callOn(keys, "GET", "count").Text)) // an absent counter is 0
		return n
	})
}

func (keystoreOps) acquire(user int, ttl int64) userOp {
	return keystoreOp("typed", false, func(keys *keyspace.Keys) int {
		if callOn(keys, "EXISTS", "typed").Int != 0 {
			return 0
		}
		callOn(keys, "HSET", "typed", user, 1)
		return int(callOn(keys, "PEXPIRE", "typed", ttl).Int)
	})
}

func (keystoreOps) release(user int) userOp {
	return keystoreOp("typed", false, func(keys *keyspace.Keys) int { return int(callOn(keys, "HDEL", "typed", user).Int) })
}

// keystoreOp runs a script on one key. Like a client connection, it renews a result that is late.
func keystoreOp(key string, readOnly bool, script func(*keyspace.Keys) int) userOp {
	return func(p *simProxy, done func(int, error)) {
		t := &keystore.Task{Keys: [][]byte{[]byte(key)}, ReadOnly: readOnly, Renews: true}
		t.Run = func(keys *keyspace.Keys) any { return script(keys) }
		var deliver func(keystore.Result, error)
		deliver = func(r keystore.Result, err error) {
			if metPause(t.Origin, t.Arrived) {
				p.s.count.pausedTasks++
			}
			switch {
			case err != nil || !r.Late(p.Now()) || p.s.cfg.off.Begun:
				n, _ := r.Reply.(int)
				done(n, err)
			case r.Renewable():
				p.keys.Renew(r, deliver)
			default:
				done(0, keystore.ErrTooLate)
			}
		}
		t.Done = deliver
		p.do(p.caller().owns(t))
	}
}

func callOn(keys *keyspace.Keys, words ...any) keyspace.Reply {
	args := make([][]byte, len(words))
	for i, word := range words {
		args[i] = fmt.Append(nil, word)
	}
	return keys.Do(args, time.UnixMilli(0))
}

// bareOps use the register without the key store, which works only in format 3.
// They exist for regressionSeeds, whose schedules depend on every message of the workload.
type bareOps struct{ s *sim }

func (bareOps) increment() userOp { return bareOp(&register.Op{Group: []byte("count"), Run: countUp}) }

func (bareOps) read() userOp {
	return bareOp(&register.Op{Group: []byte("count"), ReadOnly: true, Run: func(value []byte, _ time.Duration) register.Result {
		n, _ := strconv.Atoi(string(value)) // an absent counter is 0
		return register.Result{Reply: n}
	}})
}

func (b bareOps) acquire(user int, ttl int64) userOp {
	return bareOp(&register.Op{Group: []byte("typed"), Run: func(value []byte, age time.Duration) register.Result {
		if b.holder(value, age) != "" {
			return register.Result{}
		}
		return register.Result{Write: true, Value: fmt.Appendf(nil, "%d %d", user, ttl), Life: ttl, TTL: ttl, Reply: 1}
	}})
}

func (b bareOps) release(user int) userOp {
	return bareOp(&register.Op{Group: []byte("typed"), Run: func(value []byte, age time.Duration) register.Result {
		return register.Result{Write: b.holder(value, age) == strconv.Itoa(user), TTL: redlock.Forever}
	}})
}

func (b bareOps) holder(value []byte, age time.Duration) string {
	return simHolder(b.s.proxies[len(b.s.proxies)-1].quorum, value, age)
}

// bareOp runs an operation in the register. It fails a result that would need a renewal.
func bareOp(op *register.Op) userOp {
	return func(p *simProxy, done func(int, error)) {
		op.Done = func(r register.Result, err error) {
			if err == nil && !op.ReadOnly && p.Now() > r.Until {
				err = errClosed
			}
			n, _ := r.Reply.(int)
			done(n, err)
		}
		p.register.Do(op)
	}
}
