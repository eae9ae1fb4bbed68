package property

import (
	"slices"
	"strings"
)

// syntax lists the forms of each command by data type. Upper-case words and
// numbers are literals, lower-case words are placeholders (see operands),
// [a|b] is an optional choice, (a|b) a required one, and ";" separates commands.
// The first form of a type fills a key.
var syntax = map[string][]string{
	"lock": {
		"SET key text NX PX millis",
		"SET key text [NX|XX] [GET] [EX seconds|PX millis|EXAT unixseconds|PXAT unixmillis|KEEPTTL]",
		"SET key text (IFEQ text|IFNE text|IFDEQ digest|IFDNE digest) [GET] [PX millis|KEEPTTL]",
		"SETNX key text", "SETEX key seconds text", "PSETEX key millis text", "GETSET key text",
		"MSETNX key text [key text]",
		"GET key", "GETDEL key", "MGET key [key] [key]", "STRLEN key", "DIGEST key",
		"GETEX key [EX seconds|PX millis|EXAT unixseconds|PXAT unixmillis|PERSIST]",
		"GETRANGE key index index", "SUBSTR key index index",
		"DELEX key [IFEQ text|IFNE text|IFDEQ digest|IFDNE digest]", "DELIFEQ key text",
	},
	"counter": {
		"INCRBY key integer", "DECRBY key integer", "INCR key", "DECR key", "INCRBYFLOAT key float",
		"APPEND key member", "MSET key member [key member]", "SET key integer [NX|XX] [EX seconds|KEEPTTL]",
		"GETSET key integer", "GET key",
	},
	"hash": {
		"HSET key member integer member member [member float]", "HMSET key member member [member integer]",
		"HSETNX key member member", "HDEL key member [member]",
		"HINCRBY key member integer", "HINCRBYFLOAT key member float",
		"HGET key member", "HMGET key member [member]", "HEXISTS key member", "HSTRLEN key member",
		"HGETALL key", "HKEYS key", "HVALS key", "HLEN key",
		"HSCAN key 0 [MATCH pattern] [COUNT 1000]", "HSCAN key 0 NOVALUES",
	},
	"list": {
		"RPUSH key member [member member member] [member member]", "LPUSH key member [member]",
		"LPUSHX key member [member]", "RPUSHX key member [member]", "LPOP key [count]", "RPOP key [count]",
		"LINSERT key (BEFORE|AFTER) member member", "LSET key index member", "LREM key index member",
		"LTRIM key index index", "LMOVE key key (LEFT|RIGHT) (LEFT|RIGHT)", "RPOPLPUSH key key",
		"LINDEX key index", "LLEN key", "LRANGE key index index",
		"LPOS key member [RANK index] [COUNT count] [MAXLEN count]",
		"BLPOP key [key] 0.01", "BRPOP key [key] 0.01", "BRPOPLPUSH key key 0.01",
		"BLMOVE key key (LEFT|RIGHT) (LEFT|RIGHT) 0.01",
	},
	"set": {
		"SADD key member [member member]", "SREM key member [member]", "SMOVE key key member",
		"SCARD key", "SMEMBERS key", "SISMEMBER key member", "SMISMEMBER key member [member]",
		"SSCAN key 0 [MATCH pattern] [COUNT 1000]",
		// Random picks are comparable when they take nothing, everything or the only member.
		"SPOP key zeroorall", "DEL key; SADD samekey member; SPOP samekey [count]",
		"SRANDMEMBER key zeroorall", "DEL key; SADD samekey member; SRANDMEMBER samekey [index]",
	},
	"zset": {
		"ZADD key score member score member [score member score member]",
		"ZADD key [NX|XX] [GT|LT] [CH] [INCR] score member [score member]", "ZINCRBY key score member",
		"ZREM key member [member]", "ZREMRANGEBYRANK key index index", "ZREMRANGEBYSCORE key bound bound",
		"ZPOPMIN key [count]", "ZPOPMAX key [count]", "BZPOPMIN key [key] 0.01", "BZPOPMAX key [key] 0.01",
		"ZCARD key", "ZCOUNT key bound bound", "ZSCORE key member", "ZMSCORE key member [member]",
		"ZRANK key member", "ZREVRANK key member", "ZRANK key member WITHSCORE", "ZREVRANK key member WITHSCORE",
		"ZRANGE key (index index|bound bound BYSCORE [LIMIT index index]) [REV] [WITHSCORES]",
		"ZREVRANGE key index index [WITHSCORES]",
		"ZRANGEBYSCORE key bound bound [WITHSCORES] [LIMIT index index]",
		"ZREVRANGEBYSCORE key bound bound [WITHSCORES] [LIMIT index index]",
		"ZINTERSTORE key (1 key [WEIGHTS score]|2 key key [WEIGHTS score score]|3 key key key) [AGGREGATE (SUM|MIN|MAX)]",
		"ZUNIONSTORE key (1 key [WEIGHTS score]|2 key key [WEIGHTS score score]|3 key key key) [AGGREGATE (SUM|MIN|MAX)]",
		"ZSCAN key 0 [MATCH pattern] [COUNT 1000]",
	},
	"generic": {
		"DEL key [key]", "UNLINK key [key]", "EXISTS key [key] [key]", "TOUCH key [key]", "TYPE key",
		"EXPIRE key seconds [NX|XX|GT|LT]", "PEXPIRE key millis [NX|XX] [GT|LT]", "PERSIST key",
		"EXPIREAT key unixseconds [NX|XX|GT|LT]", "PEXPIREAT key unixmillis [NX|XX|GT|LT]",
		"TTL key", "PTTL key", "EXPIRETIME key", "PEXPIRETIME key", "WATCH key [key]", "UNWATCH",
	},
	"rename": {"RENAME key key", "RENAMENX key key"},
	"database": {
		"KEYS pattern", "SCAN 0 [MATCH pattern] COUNT 100000 [TYPE type]", "DBSIZE", "RANDOMKEY",
		"FLUSHDB [SYNC|ASYNC]", "FLUSHALL [SYNC|ASYNC]",
	},
}

// operands are the values of the placeholders other than keys and expiries.
// There are few of each, so that commands meet what earlier ones stored.
var operands = map[string][]string{
	"text":      {"a", "b", "", "token:\x00\r\n\xff"},
	"digest":    {"e6c632b61e964e1f", "0000000000000000"}, // the first is that of "a"
	"member":    {"a", "b", "c", "1", ""},
	"integer":   {"1", "0", "-1", "7", "10", "9223372036854775807"},
	"float":     {"1", "0.5", "-2.25", "0.1", "1e3"},
	"score":     {"1", "2", "0", "-1", "2.5", "0.1", "inf", "-inf"},
	"bound":     {"-inf", "+inf", "0", "1", "(1", "2", "(2.5"},
	"index":     {"0", "1", "-1", "2", "-2", "9", "-9"},
	"count":     {"1", "0", "2", "9"},
	"zeroorall": {"0", "100"},
	"pattern":   {"*", "*a", "*[bc]", "?", ""},
	"type":      {"string", "hash", "list", "set", "zset"},
}

// malformed replaces or follows valid arguments. None is a short positive TTL.
var malformed = []string{"x", "", "1.5", "01", "+1", " 1", "nan", "0", "99999999999999999999"}

func isOneOf(name, names string) bool { return slices.Contains(strings.Fields(names), name) }

const blockingCommands = "BLPOP BRPOP BRPOPLPUSH BLMOVE BZPOPMIN BZPOPMAX"

// standsAlone reports whether a command is only generated outside MULTI and scripts.
func standsAlone(name string) bool {
	return isOneOf(name, blockingCommands+" KEYS SCAN DBSIZE RANDOMKEY FLUSHDB FLUSHALL WATCH UNWATCH")
}

var punctuation = strings.NewReplacer("[", " [ ", "]", " ] ", "(", " ( ", ")", " ) ", "|", " | ")

func tokens(form string) []string { return strings.Fields(punctuation.Replace(form)) }

// expand resolves the choices in a form; choose returns a number below n.
func expand(form []string, choose func(n int) int) (words []string) {
	for len(form) > 0 {
		if form[0] != "[" && form[0] != "(" {
			words, form = append(words, form[0]), form[1:]
			continue
		}
		choices, rest := alternatives(form)
		if form[0] == "(" || choose(2) == 1 {
			words = append(words, expand(choices[choose(len(choices))], choose)...)
		}
		form = rest
	}
	return words
}

// alternatives splits the bracket that form begins with.
func alternatives(form []string) (choices [][]string, rest []string) {
	for i, depth, start := 0, 0, 1; ; i++ {
		switch form[i] {
		case "[", "(":
			depth++
		case "|":
			if depth == 1 {
				choices, start = append(choices, form[start:i]), i+1
			}
		case "]", ")":
			if depth--; depth == 0 {
				return append(choices, form[start:i]), form[i+1:]
			}
		}
	}
}
