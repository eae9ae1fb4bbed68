package keyspace

import (
	"strings"
	"time"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/resp"
	"redlock-proxy/resp/catalog"
)

// command is how a command runs. Its arguments begin with its name.
type command struct {
	arity int // with the name; -n means n or more
	keys  descriptor.KeySpec
	handler
}

type handler struct {
	does effect
	run  func(k *Keys, args [][]byte) Reply
}

// effect is what a command does to its keys.
type effect byte

const (
	looks   effect = 1 << iota // at what they hold, not only whether or how much that is
	changes                    // it

	onSources // a counted list of keys to read follows the first, see [SourcesOf]
	matches   // it compares every member with a pattern

	asks  effect = 0
	takes        = looks | changes
)

// commandOf finds a command by its name in any case; run is nil if there is none.
func commandOf(name []byte) command {
	var buf [descriptor.MaxName]byte
	return commands[string(resp.Fold(buf[:], name))]
}

// Serves reports whether there is such a command, named in any case, and whether it may
// change keys.
func Serves(name []byte) (ok, write bool) {
	c := commandOf(name)
	return c.run != nil, c.does&changes != 0
}

// Arity is the number of arguments that a command takes, as in [catalog.Command]; 0 if
// there is no such command.
func Arity(name []byte) int { return commandOf(name).arity }

// Access is what a command does to the keys that it names, as the key
// specifications of Redis's COMMAND INFO tell it.
type Access struct {
	// First, Last and Step are the arguments that are keys, in steps; First 0
	// means none.
	First, Last, Step int
	// Read says that their values are looked at, Write that they are changed.
	// A command that only asks whether a key is there does neither.
	Read, Write bool
}

// AccessOf tells it of a command; there is none if it is not served here.
func AccessOf(args [][]byte) Access { return commandOf(args[0]).access(args) }

func (c command) access(args [][]byte) Access {
	last := len(args) - 1
	if c.run == nil || last == 0 {
		return Access{}
	}
	a := Access{1, 1, 1, c.does&looks != 0, c.does&changes != 0}
	switch {
	case c.keys.Last == 2:
		a.Last = min(2, last)
	case c.keys.Last < 0 && c.keys.Step == 1:
		a.Last = last
	case c.keys.Step == 2:
		a.Last, a.Step = max(last-1, 1), 2 // a name without a value is not a key
	}
	return a
}

// KeysOf are the arguments of a command that are keys.
func KeysOf(args [][]byte) (keys [][]byte) { return commandOf(args[0]).keysOf(args) }

func (c command) keysOf(args [][]byte) (keys [][]byte) {
	a := c.access(args)
	if a.Last == 1 {
		return append(args[1:2:2], c.sources(args)...)
	}
	for i := a.First; 0 < i && i <= a.Last; i += a.Step {
		keys = append(keys, args[i])
	}
	return keys
}

// Do runs one command. now is the time that absolute expiries are compared with.
func (k *Keys) Do(args [][]byte, now time.Time) Reply {
	c := commandOf(args[0])
	switch {
	case c.run == nil:
		return fault("ERR unknown command '" + string(args[0]) + "'")
	case !catalog.Fits(c.arity, len(args)):
		return fault(catalog.WrongArity(strings.ToLower(string(args[0]))))
	}
	keys := c.keysOf(args)
	for _, key := range keys {
		if k.use(key); !k.Has(key) {
			return unsupported(OtherGroup(key, k.group))
		}
	}
	var r Reply
	if k.now = now; c.does&changes != 0 {
		r = k.write(c, args, keys)
	} else {
		r = c.run(k, args)
	}
	if k.observer != nil {
		k.observer.Observe(args, keys, c.does&changes != 0, r)
	}
	return r
}

// Cost estimates the work of a command, in units of about one step of a script.
func (k *Keys) Cost(args [][]byte) int {
	const copied, matched = 32 << 10, 256 // bytes per unit
	c, size := commandOf(args[0]), 0
	for _, key := range c.keysOf(args) {
		size += k.byName[string(key)].size(key)
	}
	cost := len(args) + size/copied
	switch does := c.does; {
	case does&onSources != 0:
		cost += min(size, maxCombined) / perElement
	case does&matches != 0 && len(args) > 3:
		cost += min(size*lengthOfAll(args[3:]), maxMatchWork) / matched
	}
	return cost
}

// OtherGroup is the error for a key that cannot be used together with those of a group,
// as under record format 3.
func OtherGroup(key, group []byte) string {
	return "ERR the key '" + string(key) + "' is not in the group {" + string(group) +
		"}: run REDLOCK UPGRADE; until then, keys used together must share a hash tag, such as {a}:x and {a}:y"
}

// commands is only read.
var commands = descriptor.Bind(newCommand, map[string]handler{
	"append":      {changes, appendText},
	"decr":        {takes, add(-1)},
	"decrby":      {takes, addGiven(-1)},
	"delex":       {changes, delex},
	"delifeq":     {changes, delIfEq},
	"digest":      {looks, digest},
	"get":         {looks, get},
	"getdel":      {takes, getDel},
	"getex":       {takes, getEx},
	"getrange":    {looks, getRange},
	"getset":      {takes, getSet},
	"incr":        {takes, add(1)},
	"incrby":      {takes, addGiven(1)},
	"incrbyfloat": {takes, addFloat},
	"mget":        {looks, mget},
	"mset":        {changes, mset},
	"msetnx":      {changes, msetNX},
	"psetex":      {changes, setWithin(Millis, "psetex")},
	"set":         {changes, set},
	"setex":       {changes, setWithin(Seconds, "setex")},
	"setnx":       {changes, setNX},
	"strlen":      {asks, strlen},
	"substr":      {looks, getRange},

	"del":         {changes, del},
	"exists":      {asks, exists},
	"expire":      {changes, expireBy(Seconds, "expire")},
	"expireat":    {changes, expireBy(SecondsAt, "expireat")},
	"expiretime":  {looks, ttlIn(SecondsAt)},
	"persist":     {changes, persist},
	"pexpire":     {changes, expireBy(Millis, "pexpire")},
	"pexpireat":   {changes, expireBy(MillisAt, "pexpireat")},
	"pexpiretime": {looks, ttlIn(MillisAt)},
	"pttl":        {looks, ttlIn(Millis)},
	"rename":      {takes, rename},
	"renamenx":    {takes, renameNX},
	"touch":       {asks, exists},
	"ttl":         {looks, ttlIn(Seconds)},
	"type":        {asks, typeOf},
	"unlink":      {changes, del},

	"hdel":         {changes, takeFrom(kindHash)},
	"hexists":      {asks, has(kindHash)},
	"hget":         {looks, hget},
	"hgetall":      {looks, all(kindHash, Map, true, true)},
	"hincrby":      {takes, hincrBy},
	"hincrbyfloat": {takes, hincrByFloat},
	"hkeys":        {looks, all(kindHash, Array, true, false)},
	"hlen":         {asks, lengthOf(kindHash)},
	"hmget":        {looks, each(hget)},
	"hmset":        {changes, hset},
	"hscan":        {looks | matches, scanMembers(kindHash)},
	"hset":         {changes, hset},
	"hsetnx":       {changes, hsetNX},
	"hstrlen":      {asks, hstrlen},
	"hvals":        {looks, all(kindHash, Array, false, true)},

	"linsert":   {changes, linsert},
	"lindex":    {looks, on(kindList, Reply{}, lindex)},
	"llen":      {asks, lengthOf(kindList)},
	"lmove":     {takes, lmove},
	"lpop":      {takes, pop(true)},
	"lpos":      {looks, lpos},
	"lpush":     {changes, push(true, false)},
	"lpushx":    {changes, push(true, true)},
	"lrange":    {looks, lrange},
	"lrem":      {changes, lrem},
	"lset":      {changes, on(kindList, fault(noSuchKey), lset)},
	"ltrim":     {changes, ltrim},
	"rpop":      {takes, pop(false)},
	"rpoplpush": {takes, rpoplpush},
	"rpush":     {changes, push(false, false)},
	"rpushx":    {changes, push(false, true)},

	"sadd":        {changes, sadd},
	"scard":       {asks, lengthOf(kindSet)},
	"sismember":   {asks, has(kindSet)},
	"smembers":    {looks, all(kindSet, Set, true, false)},
	"smismember":  {looks, each(has(kindSet))},
	"smove":       {takes, smove},
	"spop":        {takes, spop},
	"srandmember": {looks, srandmember},
	"srem":        {changes, takeFrom(kindSet)},
	"sscan":       {looks | matches, scanMembers(kindSet)},

	"zadd":             {changes, zadd},
	"zcard":            {asks, lengthOf(kindSorted)},
	"zcount":           {looks, zcount},
	"zincrby":          {takes, zincrBy},
	"zinterstore":      {changes | onSources, zcombine(true)},
	"zmscore":          {looks, each(zscore)},
	"zpopmax":          {takes, zpop(true)},
	"zpopmin":          {takes, zpop(false)},
	"zrange":           {looks, zrange},
	"zrangebyscore":    {looks, zrangeAs(slice{byScore: true})},
	"zrank":            {looks, zrank(false)},
	"zrem":             {changes, takeFrom(kindSorted)},
	"zremrangebyrank":  {changes, zremRange(slice{})},
	"zremrangebyscore": {changes, zremRange(slice{byScore: true})},
	"zrevrange":        {looks, zrangeAs(slice{reverse: true})},
	"zrevrangebyscore": {looks, zrangeAs(slice{byScore: true, reverse: true})},
	"zrevrank":         {looks, zrank(true)},
	"zscan":            {looks | matches, scanMembers(kindSorted)},
	"zscore":           {looks, zscore},
	"zunionstore":      {changes | onSources, zcombine(false)},
})

func newCommand(d *descriptor.Descriptor, h handler) command { return command{d.Arity, d.Keys, h} }
