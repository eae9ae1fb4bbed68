package keyspace

import (
	"strings"
	"time"

	"redlock-proxy/resp"
	"redlock-proxy/resp/catalog"
)

// command is how a command runs. Its arguments begin with its name.
type command struct {
	arity int // with the name; -n means n or more
	does  effect
	run   func(k *Keys, args [][]byte) Reply
}

// effect is what a command does to its keys, and which of its arguments they are: the
// first, unless it says otherwise.
type effect byte

const (
	looks   effect = 1 << iota // at what they hold, not only whether or how much that is
	changes                    // it
	adds                       // more to it

	onTwo     // the first two arguments are keys
	onAll     // all are
	onPairs   // every other one is, from the first
	onSources // a counted list of keys to read follows the first, see [SourcesOf]
	matches   // it compares every member with a pattern

	asks  effect = 0
	takes        = looks | changes
	grows        = changes | adds
	steps        = looks | grows
)

// maxName is the length of the longest name of a command.
const maxName = len("zrevrangebyscore")

// commandOf finds a command by its name in any case; run is nil if there is none.
func commandOf(name []byte) command {
	var buf [maxName]byte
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
func AccessOf(args [][]byte) Access {
	c, last := commandOf(args[0]), len(args)-1
	if c.run == nil || last == 0 {
		return Access{}
	}
	a := Access{1, 1, 1, c.does&looks != 0, c.does&changes != 0}
	switch {
	case c.does&onTwo != 0:
		a.Last = min(2, last)
	case c.does&onAll != 0:
		a.Last = last
	case c.does&onPairs != 0:
		a.Last, a.Step = max(last-1, 1), 2 // a name without a value is not a key
	}
	return a
}

// KeysOf are the arguments of a command that are keys.
func KeysOf(args [][]byte) (keys [][]byte) {
	a := AccessOf(args)
	if a.Last == 1 {
		return append(args[1:2:2], SourcesOf(args)...)
	}
	for i := a.First; 0 < i && i <= a.Last; i += a.Step {
		keys = append(keys, args[i])
	}
	return keys
}

// maxSize bounds what the keys of a group take in memory, about: every change sends
// all of them to every master.
const maxSize = 1 << 20

// perElement is what an element takes besides its bytes.
const perElement = 64

func (k *Keys) do(args [][]byte, now time.Time) Reply {
	c := commandOf(args[0])
	switch {
	case c.run == nil:
		return fault("ERR unknown command '" + string(args[0]) + "'")
	case !catalog.Fits(c.arity, len(args)):
		return fault(catalog.WrongArity(strings.ToLower(string(args[0]))))
	}
	for _, key := range KeysOf(args) {
		if string(Group(key)) != string(k.group) {
			return fault(OtherGroup(key, k.group))
		}
	}
	if c.does&adds != 0 {
		k.added += sizeOf(args)
		if k.size += sizeOf(args); k.size > maxSize {
			return k.outOfMemory()
		}
	}
	if c.does&changes != 0 {
		k.written = append(k.written, KeysOf(args)...)
	}
	k.now = now
	return c.run(k, args)
}

func (k *Keys) outOfMemory() Reply {
	k.tainted = k.tainted || k.estimated
	return fault("OOM command not allowed: the keys of the group {" + string(k.group) + "} take more than 1 MiB")
}

// Cost estimates the work of a command, in units of about one step of a script.
func (k *Keys) Cost(args [][]byte) int {
	const copied, matched = 32 << 10, 256 // bytes per unit
	cost := len(args) + k.size/copied
	switch does := commandOf(args[0]).does; {
	case does&onSources != 0:
		cost += min(k.size*len(SourcesOf(args)), maxCombined) / perElement
	case does&matches != 0 && len(args) > 3:
		cost += min(k.size*(sizeOf(args[3:])-perElement*len(args[3:])), maxMatchWork) / matched
	}
	return cost
}

func sizeOf(args [][]byte) (n int) {
	for _, a := range args {
		n += perElement + len(a)
	}
	return n
}

// OtherGroup is the error for a key that cannot be used together with those of a group.
func OtherGroup(key, group []byte) string {
	return "ERR the key '" + string(key) + "' is not in the group {" + string(group) +
		"}: keys used together must share a hash tag, such as {a}:x and {a}:y"
}

// commands is only read.
var commands = map[string]command{
	"append":      {3, grows, appendText},
	"decr":        {2, steps, add(-1)},
	"decrby":      {3, steps, addGiven(-1)},
	"delex":       {-2, changes, delex},
	"delifeq":     {3, changes, delIfEq},
	"digest":      {2, looks, digest},
	"get":         {2, looks, get},
	"getdel":      {2, takes, getDel},
	"getex":       {-2, takes, getEx},
	"getrange":    {4, looks, getRange},
	"getset":      {3, steps, getSet},
	"incr":        {2, steps, add(1)},
	"incrby":      {3, steps, addGiven(1)},
	"incrbyfloat": {3, steps, addFloat},
	"mget":        {-2, looks | onAll, mget},
	"mset":        {-3, grows | onPairs, mset},
	"msetnx":      {-3, grows | onPairs, msetNX},
	"psetex":      {4, grows, setWithin(Millis, "psetex")},
	"set":         {-3, grows, set},
	"setex":       {4, grows, setWithin(Seconds, "setex")},
	"setnx":       {3, grows, setNX},
	"strlen":      {2, asks, strlen},
	"substr":      {4, looks, getRange},

	"del":         {-2, changes | onAll, del},
	"exists":      {-2, asks | onAll, exists},
	"expire":      {-3, changes, expireBy(Seconds, "expire")},
	"expireat":    {-3, changes, expireBy(SecondsAt, "expireat")},
	"expiretime":  {2, looks, ttlIn(SecondsAt)},
	"persist":     {2, changes, persist},
	"pexpire":     {-3, changes, expireBy(Millis, "pexpire")},
	"pexpireat":   {-3, changes, expireBy(MillisAt, "pexpireat")},
	"pexpiretime": {2, looks, ttlIn(MillisAt)},
	"pttl":        {2, looks, ttlIn(Millis)},
	"rename":      {3, takes | onTwo, rename},
	"renamenx":    {3, takes | onTwo, renameNX},
	"touch":       {-2, asks | onAll, exists},
	"ttl":         {2, looks, ttlIn(Seconds)},
	"type":        {2, asks, typeOf},
	"unlink":      {-2, changes | onAll, del},

	"hdel":         {-3, changes, takeFrom(kindHash)},
	"hexists":      {3, asks, has(kindHash)},
	"hget":         {3, looks, hget},
	"hgetall":      {2, looks, all(kindHash, Map, true, true)},
	"hincrby":      {4, steps, hincrBy},
	"hincrbyfloat": {4, steps, hincrByFloat},
	"hkeys":        {2, looks, all(kindHash, Array, true, false)},
	"hlen":         {2, asks, lengthOf(kindHash)},
	"hmget":        {-3, looks, each(hget)},
	"hmset":        {-4, grows, hset},
	"hscan":        {-3, looks | matches, scanMembers(kindHash)},
	"hset":         {-4, grows, hset},
	"hsetnx":       {4, grows, hsetNX},
	"hstrlen":      {3, asks, hstrlen},
	"hvals":        {2, looks, all(kindHash, Array, false, true)},

	"linsert":   {5, grows, linsert},
	"lindex":    {3, looks, on(kindList, Reply{}, lindex)},
	"llen":      {2, asks, lengthOf(kindList)},
	"lmove":     {5, steps | onTwo, lmove},
	"lpop":      {-2, takes, pop(true)},
	"lpos":      {-3, looks, lpos},
	"lpush":     {-3, grows, push(true, false)},
	"lpushx":    {-3, grows, push(true, true)},
	"lrange":    {4, looks, lrange},
	"lrem":      {4, changes, lrem},
	"lset":      {4, grows, on(kindList, fault(noSuchKey), lset)},
	"ltrim":     {4, changes, ltrim},
	"rpop":      {-2, takes, pop(false)},
	"rpoplpush": {3, steps | onTwo, rpoplpush},
	"rpush":     {-3, grows, push(false, false)},
	"rpushx":    {-3, grows, push(false, true)},

	"sadd":        {-3, grows, sadd},
	"scard":       {2, asks, lengthOf(kindSet)},
	"sismember":   {3, asks, has(kindSet)},
	"smembers":    {2, looks, all(kindSet, Set, true, false)},
	"smismember":  {-3, looks, each(has(kindSet))},
	"smove":       {4, takes | onTwo, smove},
	"spop":        {-2, takes, spop},
	"srandmember": {-2, looks, srandmember},
	"srem":        {-3, changes, takeFrom(kindSet)},
	"sscan":       {-3, looks | matches, scanMembers(kindSet)},

	"zadd":             {-4, grows, zadd},
	"zcard":            {2, asks, lengthOf(kindSorted)},
	"zcount":           {4, looks, zcount},
	"zincrby":          {4, steps, zincrBy},
	"zinterstore":      {-4, changes | onSources, zcombine(true)},
	"zmscore":          {-3, looks, each(zscore)},
	"zpopmax":          {-2, takes, zpop(true)},
	"zpopmin":          {-2, takes, zpop(false)},
	"zrange":           {-4, looks, zrange},
	"zrangebyscore":    {-4, looks, zrangeAs(slice{byScore: true})},
	"zrank":            {3, looks, zrank(false)},
	"zrem":             {-3, changes, takeFrom(kindSorted)},
	"zremrangebyrank":  {4, changes, zremRange(slice{})},
	"zremrangebyscore": {4, changes, zremRange(slice{byScore: true})},
	"zrevrange":        {-4, looks, zrangeAs(slice{reverse: true})},
	"zrevrangebyscore": {-4, looks, zrangeAs(slice{byScore: true, reverse: true})},
	"zrevrank":         {3, looks, zrank(true)},
	"zscan":            {-3, looks | matches, scanMembers(kindSorted)},
	"zscore":           {3, looks, zscore},
	"zunionstore":      {-4, changes | onSources, zcombine(false)},
}
