package keyspace

import (
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/resp"
)

// recorded is a command and what it observed.
type recorded struct {
	args      [][]byte
	reply     xxh3.Uint128 // a digest, as replies can be large
	ttl, left int64        // of the key whose expiry it read, or zero
}

// Record starts logging commands. The returned function repeats them on a later state of
// the same group and reports whether each gave the same reply. If so, the script that
// issued them would have done the same on that state. Otherwise discard that state.
func (k *Keys) Record() (replay func(later *Keys) bool) {
	k.log = []recorded{}
	return func(later *Keys) bool {
		for _, then := range k.log {
			reply := later.Do(then.args, k.now)
			now := later.observe(then.args, &reply)
			// A TTL may have run down, but must not have been set again.
			if now.reply != then.reply || now.ttl != then.ttl || now.left > then.left+k.grace(then.ttl) {
				return false
			}
		}
		return true
	}
}

// Do runs one command. now is the time that absolute expiries are compared with.
func (k *Keys) Do(args [][]byte, now time.Time) Reply {
	reply := k.do(args, now)
	if k.log != nil {
		k.log = append(k.log, k.observe(slices.Clone(args), &reply))
	}
	return reply
}

func (k *Keys) observe(args [][]byte, reply *Reply) recorded {
	var buf [descriptor.MaxName]byte
	switch string(resp.Fold(buf[:], args[0])) {
	case "ttl", "pttl", "expiretime", "pexpiretime":
		if reply.Kind == Int && reply.Int >= 0 {
			e := k.byName[string(args[1])]
			return recorded{args: args, ttl: e.ttl, left: e.left}
		}
	}
	return recorded{args: args, reply: xxh3.Hash128(reply.Append(nil, 3))}
}
