package commands

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/oracle"
	"redlock-proxy/internal/testenv/realredis"
)

// libraryScript is a script that does to keys of several types what those of lock libraries
// do, in words of our own.
type libraryScript struct {
	what string
	keys string
	text string
}

// The arguments of all: 1 a TTL, 2 a holder, 3 the time in milliseconds, 4 a small number.
var libraryScripts = map[string][]libraryScript{
	// A fair lock, as Redisson's: a hash, the queue of those who wait, and until when each does.
	"fair lock": {
		{"lock", "n q:{n} t:{n}", `
			while true do
				local first = redis.call('lindex', KEYS[2], 0)
				if first == false then break end
				local till = redis.call('zscore', KEYS[3], first)
				if till == false or tonumber(till) > tonumber(ARGV[3]) then break end
				redis.call('zrem', KEYS[3], first)
				redis.call('lpop', KEYS[2])
			end
			local next = redis.call('lindex', KEYS[2], 0)
			if redis.call('exists', KEYS[1]) == 0 and (next == false or next == ARGV[2]) then
				redis.call('lpop', KEYS[2])
				redis.call('zrem', KEYS[3], ARGV[2])
				for _, other in ipairs(redis.call('zrange', KEYS[3], 0, -1)) do
					redis.call('zincrby', KEYS[3], -tonumber(ARGV[4]), other)
				end
				redis.call('hset', KEYS[1], ARGV[2], 1)
				redis.call('pexpire', KEYS[1], ARGV[1])
				return nil
			end
			if redis.call('hexists', KEYS[1], ARGV[2]) == 1 then
				redis.call('hincrby', KEYS[1], ARGV[2], 1)
				return nil
			end
			local last, wait = redis.call('lindex', KEYS[2], -1), redis.call('pttl', KEYS[1])
			if last ~= false and last ~= ARGV[2] then wait = redis.call('zscore', KEYS[3], last) - ARGV[3] end
			if redis.call('zadd', KEYS[3], 'nx', wait + ARGV[4] + ARGV[3], ARGV[2]) == 1 then redis.call('rpush', KEYS[2], ARGV[2]) end
			return wait`},
		{"unlock", "n q:{n} c:{n}", `
			if redis.call('hexists', KEYS[1], ARGV[2]) == 0 then return nil end
			if redis.call('hincrby', KEYS[1], ARGV[2], -1) > 0 then return 0 end
			redis.call('del', KEYS[1])
			local next = redis.call('lindex', KEYS[2], 0)
			if next then redis.call('publish', KEYS[3] .. ':' .. next, 0) end
			return 1`},
		{"give up", "q:{n} t:{n}", `
			local queue, behind = redis.call('lrange', KEYS[1], 0, -1), false
			for i = 1, #queue do
				if behind then redis.call('zincrby', KEYS[2], -tonumber(ARGV[4]), queue[i]) end
				behind = behind or queue[i] == ARGV[2]
			end
			return {redis.call('zrem', KEYS[2], ARGV[2]), redis.call('lrem', KEYS[1], 0, ARGV[2])}`},
	},
	// One writer or many readers, as Redisson's: a hash with its mode, and a key with a TTL per reader.
	"read-write lock": {
		{"read", "n r:{n}", `
			local mode = redis.call('hget', KEYS[1], 'mode')
			if mode == false then redis.call('hset', KEYS[1], 'mode', 'read') end
			if mode == 'write' and redis.call('hexists', KEYS[1], ARGV[2] .. ':w') == 0 then return redis.call('pttl', KEYS[1]) end
			local key = KEYS[2] .. ':' .. ARGV[2] .. ':' .. redis.call('hincrby', KEYS[1], ARGV[2], 1)
			redis.call('set', key, 1, 'px', ARGV[1])
			redis.call('pexpire', KEYS[1], math.max(redis.call('pttl', KEYS[1]), ARGV[1]))
			return nil`},
		{"write", "n", `
			local mode = redis.call('hget', KEYS[1], 'mode')
			if mode == false or redis.call('hexists', KEYS[1], ARGV[2] .. ':w') == 1 then
				redis.call('hset', KEYS[1], 'mode', 'write', ARGV[2] .. ':w', 1)
				redis.call('pexpire', KEYS[1], ARGV[1])
				return nil
			end
			return redis.call('pttl', KEYS[1])`},
		{"end reading", "n r:{n} c:{n}", `
			local n = redis.call('hget', KEYS[1], ARGV[2])
			if not n then return nil end
			if redis.call('hincrby', KEYS[1], ARGV[2], -1) == 0 then redis.call('hdel', KEYS[1], ARGV[2]) end
			redis.call('del', KEYS[2] .. ':' .. ARGV[2] .. ':' .. n)
			if redis.call('hlen', KEYS[1]) > 1 then
				local longest = -3
				for _, field in ipairs(redis.call('hkeys', KEYS[1])) do
					for i = tonumber(redis.call('hget', KEYS[1], field)) or 0, 1, -1 do
						longest = math.max(longest, redis.call('pttl', KEYS[2] .. ':' .. field .. ':' .. i))
					end
				end
				if longest > 0 then redis.call('pexpire', KEYS[1], longest) end
				return 0
			end
			redis.call('del', KEYS[1])
			redis.call('publish', KEYS[3], 0)
			return 1`},
		{"end writing", "n c:{n}", `
			if redis.call('hdel', KEYS[1], ARGV[2] .. ':w') == 0 then return nil end
			if redis.call('hlen', KEYS[1]) == 1 then redis.call('del', KEYS[1]) redis.call('publish', KEYS[2], 0)
			else redis.call('hset', KEYS[1], 'mode', 'read') end
			return 1`},
	},
	// Some permits in a span of time, as Redisson's rate limiter: what is free, and who took how
	// many when.
	"rate limiter": {
		{"take", "v:{n} p:{n}", `
			local free, past = tonumber(redis.call('get', KEYS[1]) or 6), ARGV[3] - 2
			for _, taken in ipairs(redis.call('zrangebyscore', KEYS[2], 0, past)) do
				local who, n = struct.unpack('Bc0I', taken)
				free = free + n
			end
			redis.call('zremrangebyscore', KEYS[2], 0, past)
			redis.call('set', KEYS[1], free)
			if free < tonumber(ARGV[4]) then return free end
			redis.call('zadd', KEYS[2], ARGV[3], struct.pack('Bc0I', #ARGV[2], ARGV[2], ARGV[4]))
			return {redis.call('decrby', KEYS[1], ARGV[4]), redis.call('zrange', KEYS[2], 0, -1)}`},
	},
	// A semaphore whose permits expire, and a latch.
	"semaphore": {
		{"permits", "s{n} c{n}", `if redis.call('exists', KEYS[1]) == 1 then return 0 end redis.call('set', KEYS[1], ARGV[4]) redis.call('publish', KEYS[2], ARGV[4]) return 1`},
		{"take", "s{n} t{n}", `
			local late = redis.call('zrangebyscore', KEYS[2], 0, ARGV[3], 'limit', 0, 10)
			if #late > 0 then redis.call('zrem', KEYS[2], unpack(late)) redis.call('incrby', KEYS[1], #late) end
			local free = redis.call('get', KEYS[1])
			if free ~= false and tonumber(free) > 0 then
				redis.call('decrby', KEYS[1], 1)
				redis.call('zadd', KEYS[2], ARGV[3] + ARGV[1], ARGV[2])
				return free
			end
			return redis.call('zrange', KEYS[2], 0, 0, 'withscores')[1]`},
		{"give back", "s{n} t{n} c{n}", `if redis.call('zrem', KEYS[2], ARGV[2]) == 1 then redis.call('publish', KEYS[3], redis.call('incrby', KEYS[1], 1)) return 1 end return 0`},
		{"count down", "l{n} c{n}", `local n = redis.call('decr', KEYS[1]) if n <= 0 then redis.call('del', KEYS[1]) end if n == 0 then redis.call('publish', KEYS[2], 0) end return n`},
		{"latch", "l{n}", `return redis.call('set', KEYS[1], ARGV[4], 'nx')`},
	},
	// A lock of readers or one writer in a sorted set, as Symfony's.
	"sorted set": {
		{"write", "n", `
			if redis.call("TYPE", KEYS[1]).ok == "string" then return false end
			redis.call("ZREMRANGEBYSCORE", KEYS[1], "-inf", ARGV[3])
			local others = redis.call("ZCOUNT", KEYS[1], "-inf", "+inf")
			if redis.call("ZSCORE", KEYS[1], ARGV[2]) then others = redis.call("ZSCORE", KEYS[1], "W") and 0 or others - 1 end
			if others > 0 then return false end
			redis.call("ZADD", KEYS[1], ARGV[3] + ARGV[1], ARGV[2])
			redis.call("ZADD", KEYS[1], ARGV[3] + ARGV[1], "W")
			redis.call("PEXPIREAT", KEYS[1], redis.call("ZREVRANGE", KEYS[1], 0, 0, "WITHSCORES")[2])
			return true`},
		{"read", "n", `
			local now = redis.call("TIME")
			now = now[1] * 1000 + math.floor(now[2] / 1000)
			redis.call("ZREMRANGEBYSCORE", KEYS[1], "-inf", now)
			if not redis.call("ZSCORE", KEYS[1], ARGV[2]) and redis.call("ZSCORE", KEYS[1], "W") then return false end
			redis.call("ZADD", KEYS[1], now + ARGV[1], ARGV[2])
			redis.call("ZREM", KEYS[1], "W")
			redis.call("PEXPIREAT", KEYS[1], redis.call("ZREVRANGE", KEYS[1], 0, 0, "WITHSCORES")[2])
			return true`},
		{"release", "n", `
			if not redis.call("ZSCORE", KEYS[1], ARGV[2]) then return false end
			redis.call("ZREM", KEYS[1], ARGV[2], "W")
			local last = redis.call("ZREVRANGE", KEYS[1], 0, 0, "WITHSCORES")[2]
			if nil ~= last then redis.call("PEXPIREAT", KEYS[1], last) end
			return true`},
	},
}

func TestScriptsOfLibrariesOnKeysAreLikeRealRedis(t *testing.T) {
	conn := realredis.Dial(t, realredis.Run(t).Addr, 2)
	server := oracle.Identify(t, conn)
	for name, scripts := range libraryScripts {
		t.Run(name, func(t *testing.T) {
			seen := map[string]map[string]bool{}
			for seed := range uint64(40) {
				var picked []libraryScript
				var calls [][]string
				var replies []string
				var began time.Time
				withoutStall(t, func() {
					began = time.Now()
					picked, calls = libraryCalls(seed, scripts, began)
					conn.Do([]string{"FLUSHALL"})
					replies = conn.Do(calls...)
				})
				s := newStored("n")
				s.env.Wall = func() time.Time { return began }
				for i, args := range calls {
					script, ours, real := picked[i], s.do(t, 2, args), replies[i]
					if !sameScriptReply(ours, server.Reconcile(ours, real)) {
						t.Fatalf("seed %d, %s %q: %q, a real server says %q", seed, script.what, args[3:], ours, real)
					}
					if seen[script.what] == nil {
						seen[script.what] = map[string]bool{}
					}
					seen[script.what][real] = true
				}
			}
			for _, script := range scripts {
				if len(seen[script.what]) < 2 {
					t.Errorf("%s has always replied %v", script.what, seen[script.what])
				}
			}
		})
	}
}

// libraryCalls returns random calls of scripts. Their time argument advances by half a
// millisecond per call.
func libraryCalls(seed uint64, scripts []libraryScript, began time.Time) (picked []libraryScript, calls [][]string) {
	r := rand.New(rand.NewPCG(seed, 0))
	for i := range int64(20) {
		script := scripts[r.IntN(len(scripts))]
		keys := strings.Fields(script.keys)
		args := append([]string{"EVAL", script.text, strconv.Itoa(len(keys))}, keys...)
		args = append(args, "30000", string(rune('a'+r.IntN(3))), strconv.FormatInt(began.UnixMilli()+i/2, 10), strconv.Itoa(1+r.IntN(3)))
		picked, calls = append(picked, script), append(calls, args)
	}
	return picked, calls
}

// keyCommands are spellings of commands; K is one of some keys and V one of some values.
var keyCommands = strings.FieldsFunc(`hset K V V|hset K V V V V|hget K V|hmget K V V|hgetall K|hincrby K V 2|hincrbyfloat K V 0.5|hdel K V|hexists K V|hlen K|hkeys K|hvals K
zadd K 1 V|zadd K nx ch 2 V|zadd K incr 2.5 V|zincrby K 1 V|zscore K V|zmscore K V V|zrank K V|zrange K 0 -1|zrange K 0 1 withscores|zrangebyscore K -inf 2|zpopmin K|zrem K V|zcard K
rpush K V V|lpush K V|lpop K|rpop K 2|llen K|lrange K 0 -1|lindex K 0|lrem K 0 V|lmove K K left right|sadd K V V|srem K V|sismember K V|smismember K V V|scard K
set K V|set K V nx get|get K|incr K|decrby K 3|incrbyfloat K 1.5|append K V|strlen K|getdel K|mget K K|mset K V K V|del K|exists K K|type K|rename K K|pexpire K 50000|persist K|hset K`, func(c rune) bool { return c == '|' || c == '\n' })

func randomKeyCommand(r *rand.Rand) string {
	words := strings.Fields(keyCommands[r.IntN(len(keyCommands))])
	for i, word := range words {
		switch word {
		case "K":
			word = []string{"{g}1", "{g}2", "{g}3"}[r.IntN(3)]
		case "V":
			word = []string{"a", "b", "1", "7", ""}[r.IntN(5)]
		}
		words[i] = strconv.Quote(word)
	}
	return strings.Join(words, ", ")
}

func TestRandomScriptsOnKeysAreLikeRealRedis(t *testing.T) {
	addr := realredis.Run(t).Addr
	failed := 0
	for _, proto := range []int{2, 3} {
		conn := realredis.Dial(t, addr, proto)
		server := oracle.Identify(t, conn)
		for seed := range uint64(300) {
			r := rand.New(rand.NewPCG(seed, uint64(proto)))
			conn.Do([]string{"FLUSHALL"})
			s := newStored("g")
			for range 6 {
				text := ""
				for range 5 {
					text += "r[#r + 1] = redis.pcall(" + randomKeyCommand(r) + ") or 'none'\n"
				}
				text = "local r = {}\n" + text + "if #r < 5 then return 'fewer' end\n"
				if r.IntN(4) == 0 {
					text += "redis.call(" + randomKeyCommand(r) + ")\n" // it may throw
				}
				args := []string{"EVAL", text + "return r", "1", "{g}1"}
				ours, real := s.do(t, proto, args), conn.Do(args)[0]
				if ours == server.Reconcile(ours, real) {
					continue
				}
				if failed++; failed < 10 {
					t.Errorf("seed %d, RESP%d\n%s%q, a real server says\n%q", seed, proto, text, ours, real)
				}
				break
			}
		}
	}
}

func TestServedInScriptsIncludesTheModelsCommands(t *testing.T) {
	for name := range modelCommands {
		if !ServedInScripts([]byte(name)) {
			t.Errorf("%s runs on the model, but would stop a migration", name)
		}
	}
}

func TestUncaughtSpublishNeedsShardChannels(t *testing.T) {
	for _, lacks := range []bool{false, true} {
		e := Env{LacksShardChannels: func() bool { return lacks }}
		if uncaught, caught := e.RejectsScript([]byte("SPUBLISH"), false), e.RejectsScript([]byte("SPUBLISH"), true); uncaught != lacks || caught {
			t.Errorf("without shard channels %v: rejects an uncaught call %v, and a caught one %v", lacks, uncaught, caught)
		}
	}
}
