package keyspace

import (
	"strings"
	"time"

	"redlock-proxy/internal/catalog"
	"redlock-proxy/internal/descriptor"
	"redlock-proxy/resp"
)

// command is how a command runs. Its arguments begin with its name.
type command struct {
	*descriptor.Descriptor
	run handler
}

type handler = func(k *Keys, args [][]byte) Reply

// commandOf finds a command by its name in any case; run is nil if there is none.
func commandOf(name []byte) command {
	var buf [descriptor.MaxName]byte
	if c, ok := commands[string(resp.Fold(buf[:], name))]; ok {
		return c
	}
	return noCommand
}

var noCommand = command{Descriptor: new(descriptor.Descriptor)}

// Serves reports whether there is such a command, named in any case, and whether it may
// change keys.
func Serves(name []byte) (ok, write bool) {
	c := commandOf(name)
	return c.run != nil, c.Does(descriptor.Writes)
}

// Arity is the number of arguments that a command takes, as in [catalog.Command]; 0 if
// there is no such command.
func Arity(name []byte) int { return commandOf(name).Arity }

// withoutLastValue shortens MSET and MSETNX, so that a final name without a value is not a key.
func (c command) withoutLastValue(args [][]byte) [][]byte {
	if c.Keys.Step == 2 && len(args) > 2 {
		return args[:len(args)-1]
	}
	return args
}

// KeysOf are the arguments of a command that are keys.
func KeysOf(args [][]byte) (keys [][]byte) { return commandOf(args[0]).keysOf(args) }

func (c command) keysOf(args [][]byte) (keys [][]byte) {
	for key := range c.KeysIn(c.withoutLastValue(args)) {
		if keys == nil {
			keys = args[1:2:2] // a single key needs no allocation
		} else {
			keys = append(keys, key)
		}
	}
	return keys
}

// Do runs one command. now is the time that absolute expiries are compared with.
func (k *Keys) Do(args [][]byte, now time.Time) Reply {
	c := commandOf(args[0])
	switch {
	case c.run == nil:
		return fault("ERR unknown command '" + string(args[0]) + "'")
	case !catalog.Fits(c.Arity, len(args)):
		return fault(catalog.WrongArity(strings.ToLower(string(args[0]))))
	}
	keys := c.keysOf(args)
	for _, key := range keys {
		k.use(key)
	}
	var r Reply
	if k.now = now; c.Does(descriptor.Writes) {
		r = k.write(c, args, keys)
	} else {
		r = c.run(k, args)
	}
	if k.observer != nil {
		k.observer.Observe(args, keys, c.Does(descriptor.Writes), r)
	}
	return r
}

// Cost estimates the work of a command, in units of about one step of a script.
func (k *Keys) Cost(args [][]byte) int {
	const copied, parsed, matched = 32 << 10, 1 << 10, 256 // bytes per unit
	c, size := commandOf(args[0]), 0
	for _, key := range c.keysOf(args) {
		size += k.get(key).size(key)
	}
	cost := len(args) + lengthOfAll(args)/parsed + size/copied
	switch {
	case c.Keys.Counted:
		cost += min(size, maxCombined) / perElement
	case c.Does(descriptor.Matches) && len(args) > 3:
		cost += min(size*lengthOfAll(args[3:]), maxMatchWork) / matched
	}
	return cost
}

// commands is only read.
var commands = descriptor.Bind(newCommand, map[string]handler{
	"append":      appendText,
	"decr":        add(-1),
	"decrby":      addGiven(-1),
	"delex":       delex,
	"delifeq":     delIfEq,
	"digest":      digest,
	"get":         get,
	"getdel":      getDel,
	"getex":       getEx,
	"getrange":    getRange,
	"getset":      getSet,
	"incr":        add(1),
	"incrby":      addGiven(1),
	"incrbyfloat": addFloat,
	"mget":        mget,
	"mset":        mset,
	"msetnx":      msetNX,
	"psetex":      setWithin(Millis, "psetex"),
	"set":         set,
	"setex":       setWithin(Seconds, "setex"),
	"setnx":       msetNX,
	"strlen":      on(kindString, integer(0), strlen),
	"substr":      getRange,

	"del":         del,
	"exists":      exists,
	"expire":      expireBy(Seconds, "expire"),
	"expireat":    expireBy(SecondsAt, "expireat"),
	"expiretime":  ttlIn(SecondsAt),
	"persist":     persist,
	"pexpire":     expireBy(Millis, "pexpire"),
	"pexpireat":   expireBy(MillisAt, "pexpireat"),
	"pexpiretime": ttlIn(MillisAt),
	"pttl":        ttlIn(Millis),
	"rename":      on(anyKind, fault(noSuchKey), rename),
	"renamenx":    on(anyKind, fault(noSuchKey), renameNX),
	"touch":       exists,
	"ttl":         ttlIn(Seconds),
	"type":        on(anyKind, status(anyKind.String()), typeOf),
	"unlink":      del,

	"hdel":         takeFrom(kindHash),
	"hexists":      has(kindHash),
	"hget":         hget,
	"hgetall":      all(kindHash, Map, true, true),
	"hincrby":      hincrBy,
	"hincrbyfloat": hincrByFloat,
	"hkeys":        all(kindHash, Array, true, false),
	"hlen":         lengthOf(kindHash),
	"hmget":        each(hget),
	"hmset":        hset,
	"hscan":        scanMembers(kindHash),
	"hset":         hset,
	"hsetnx":       hsetNX,
	"hstrlen":      hstrlen,
	"hvals":        all(kindHash, Array, false, true),

	"linsert":   linsert,
	"lindex":    on(kindList, Reply{}, lindex),
	"llen":      lengthOf(kindList),
	"lmove":     lmove,
	"lpop":      pop(true),
	"lpos":      lpos,
	"lpush":     push(true, false),
	"lpushx":    push(true, true),
	"lrange":    lrange,
	"lrem":      lrem,
	"lset":      on(kindList, fault(noSuchKey), lset),
	"ltrim":     ltrim,
	"rpop":      pop(false),
	"rpoplpush": rpoplpush,
	"rpush":     push(false, false),
	"rpushx":    push(false, true),

	"sadd":        sadd,
	"scard":       lengthOf(kindSet),
	"sismember":   has(kindSet),
	"smembers":    all(kindSet, Set, true, false),
	"smismember":  each(has(kindSet)),
	"smove":       smove,
	"spop":        spop,
	"srandmember": srandmember,
	"srem":        takeFrom(kindSet),
	"sscan":       scanMembers(kindSet),

	"zadd":             zadd(false),
	"zcard":            lengthOf(kindSorted),
	"zcount":           zcount,
	"zincrby":          zadd(true),
	"zinterstore":      zcombine(true),
	"zmscore":          each(zscore),
	"zpopmax":          zpop(true),
	"zpopmin":          zpop(false),
	"zrange":           slice{allOptions: true}.zrange,
	"zrangebyscore":    slice{byScore: true}.zrange,
	"zrank":            zrank(false),
	"zrem":             takeFrom(kindSorted),
	"zremrangebyrank":  slice{}.zremRange,
	"zremrangebyscore": slice{byScore: true}.zremRange,
	"zrevrange":        slice{reverse: true}.zrange,
	"zrevrangebyscore": slice{byScore: true, reverse: true}.zrange,
	"zrevrank":         zrank(true),
	"zscan":            scanMembers(kindSorted),
	"zscore":           zscore,
	"zunionstore":      zcombine(false),
})

func newCommand(d *descriptor.Descriptor, h handler) command { return command{d, h} }
