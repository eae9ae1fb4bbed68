package acl

import (
	"slices"
	"strings"

	"redlock-proxy/resp/catalog"
	"redlock-proxy/resp/commands"
)

// members are the categories of Redis 7.0 and which of the commands that are
// served are in them, as its ACL CAT tells; ours are behind. What is in none is
// reached by +@all and by its name.
var members = [...]struct{ category, commands string }{
	{"keyspace", `dbsize del exists expire expireat expiretime flushall flushdb keys object persist pexpire pexpireat pexpiretime pttl randomkey scan ttl type unlink
		delex delifeq
		rename renamenx touch`},
	{"read", `dbsize exists expiretime get keys memory|usage mget
		object|encoding object|freq object|idletime object|refcount pexpiretime pttl randomkey scan strlen ttl type getrange substr
		digest hscan sscan zscan
		hexists hget hgetall hkeys hlen hmget hstrlen hvals lindex llen lpos lrange scard sismember smembers smismember srandmember touch zcard
		zcount zmscore zrange zrangebyscore zrank zrevrange zrevrangebyscore zrevrank zscore`},
	{"write", `del expire expireat getdel getex getset flushall flushdb persist pexpire pexpireat psetex set setex setnx unlink mset msetnx lpush rpush
		delex delifeq redlock|fence redlock|keep redlock|lock
		append decr decrby hdel hincrby hincrbyfloat hmset hset hsetnx incr incrby incrbyfloat linsert lmove lpop lpushx lrem lset ltrim rename
		renamenx rpop rpoplpush rpushx sadd smove spop srem zadd zincrby zpopmax zpopmin zrem zremrangebyrank zremrangebyscore
		blmove blpop brpop brpoplpush bzpopmax bzpopmin zinterstore zunionstore`},
	{"string", `get getdel getex getset mget psetex set setex setnx strlen getrange substr mset msetnx
		delex delifeq digest
		append decr decrby incr incrby incrbyfloat`},
	{"connection", `asking auth client command echo hello ping quit readonly readwrite reset select wait`},
	{"transaction", `discard exec multi unwatch watch`},
	{"scripting", `eval eval_ro evalsha evalsha_ro script`},
	{"pubsub", `psubscribe publish pubsub|channels pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub
		punsubscribe subscribe unsubscribe`},
	{"admin", `client|kill client|list client|no-evict client|pause client|unblock client|unpause
		config|get config|resetstat config|rewrite config|set role acl|deluser acl|getuser acl|list acl|load acl|save acl|setuser acl|users
		latency|histogram latency|history latency|latest latency|reset module|list monitor slowlog|get slowlog|len slowlog|reset
		redlock|admit redlock|contended redlock|failures redlock|help redlock|locks redlock|masters redlock|move redlock|overruns redlock|status`},
	{"dangerous", `client|kill client|list client|no-evict client|pause client|unblock client|unpause
		config|get config|resetstat config|rewrite config|set flushall flushdb info keys role acl|deluser acl|getuser acl|list acl|load acl|save acl|setuser acl|users
		latency|histogram latency|history latency|latest latency|reset module|list monitor slowlog|get slowlog|len slowlog|reset
		redlock|admit redlock|contended redlock|failures redlock|help redlock|locks redlock|masters redlock|move redlock|overruns redlock|status`},
	{"fast", `asking auth dbsize discard echo exists expire expireat expiretime get getdel getex getset hello mget multi persist
		pexpire pexpireat pexpiretime ping pttl publish quit readonly readwrite reset role select setnx strlen time ttl type unlink
		unwatch watch lpush rpush delex delifeq digest
		append decr decrby hdel hexists hget hincrby hincrbyfloat hlen hmget hmset hset hsetnx hstrlen incr incrby incrbyfloat llen lpop lpushx
		renamenx rpop rpushx sadd scard sismember smismember smove spop srem touch zadd zcard zcount zincrby zmscore zpopmax zpopmin zrank zrem
		zrevrank zscore bzpopmax bzpopmin`},
	{"slow", `acl client cluster command config del eval eval_ro evalsha evalsha_ro exec flushall flushdb info keys latency memory module monitor object psetex psubscribe pubsub
		punsubscribe randomkey scan script slowlog set setex subscribe unsubscribe wait getrange substr mset msetnx redlock
		hgetall hkeys hvals lindex linsert lmove lpos lrange lrem lset ltrim rename rpoplpush smembers srandmember zrange zrangebyscore
		zremrangebyrank zremrangebyscore zrevrange zrevrangebyscore blmove blpop brpop brpoplpush hscan sscan zscan zinterstore zunionstore`},
	{"set", `sadd scard sismember smembers smismember smove spop srandmember srem sscan`},
	{"sortedset", `zinterstore zunionstore zscan bzpopmax bzpopmin zadd zcard zcount zincrby zmscore zpopmax zpopmin zrange zrangebyscore zrank zrem zremrangebyrank zremrangebyscore zrevrange zrevrangebyscore zrevrank zscore`},
	{"list", `blmove blpop brpop brpoplpush lindex linsert llen lmove lpop lpos lpush lpushx lrange lrem lset ltrim rpop rpoplpush rpush rpushx`},
	{"hash", `hdel hexists hget hgetall hincrby hincrbyfloat hkeys hlen hmget hmset hset hsetnx hstrlen hvals hscan`},
	{"bitmap", ""},
	{"hyperloglog", ""}, {"geo", ""}, {"stream", ""}, {"blocking", `blmove blpop brpop brpoplpush bzpopmax bzpopmin redlock|keep`},
}

// Commands are what rules are about, each by its name in errors, like "get" or
// "client|id".
type Commands struct {
	all        []string
	byWord     map[string][]string        // those that a rule means by a word
	inert      map[string]bool            // known to Redis, and served to nobody
	categories map[string]map[string]bool // of each command
}

// NewCommands returns those that are served, the commands for locks besides, and
// remembers which others Redis has: rules may name them.
func NewCommands(served, refused []string) *Commands {
	n := &Commands{byWord: map[string][]string{}, inert: map[string]bool{}, categories: map[string]map[string]bool{}}
	for _, name := range served {
		n.add(name)
	}
	for _, info := range catalog.All() {
		if commands.IsLock([]byte(info.Name)) {
			n.add(info.Name)
		}
	}
	for _, name := range refused {
		n.inert[name] = n.categories[name] == nil
	}
	for _, c := range members {
		for word := range strings.FieldsSeq(c.commands) {
			for _, name := range n.Named(word) {
				n.categories[name][c.category] = true
			}
		}
	}
	return n
}

func (n *Commands) add(name string) {
	n.all = append(n.all, name)
	n.categories[name] = map[string]bool{}
	n.byWord[name] = append(n.byWord[name], name)
	if container, _, ok := strings.Cut(name, "|"); ok {
		n.byWord[container] = append(n.byWord[container], name)
	}
}

// Named are the commands that a rule means by a name: a command with its
// subcommands, or one of these.
func (n *Commands) Named(word string) []string { return n.byWord[word] }

// In are the commands of a category; there may be none. ok is false if there is
// no such category.
func (n *Commands) In(category string) (names []string, ok bool) {
	if category == "all" {
		return n.all, true
	}
	for _, c := range members {
		ok = ok || c.category == category
	}
	for _, name := range n.all {
		if n.categories[name][category] {
			names = append(names, name)
		}
	}
	return names, ok
}

// Categories are the names of all.
func Categories() (names []string) {
	for _, c := range members {
		names = append(names, c.category)
	}
	return names
}

// Members are the commands of a category, containers in the place of all that they
// contain.
func Members(category string) []string {
	for _, c := range members {
		if c.category == category {
			return strings.Fields(c.commands)
		}
	}
	return nil
}

// CategoriesOf are those of a command, or of a subcommand and its container.
func CategoriesOf(name string) (names []string) {
	container, _, _ := strings.Cut(name, "|")
	for _, c := range members {
		words := Members(c.category)
		if slices.Contains(words, name) || slices.Contains(words, container) {
			names = append(names, c.category)
		}
	}
	return names
}
