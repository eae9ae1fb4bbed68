package commands

import (
	"slices"
	"strings"
	"testing"

	"redlock-proxy/internal/testenv/oracle"
	"redlock-proxy/internal/testenv/realredis"
)

func metatableScripts() []string {
	const with = `local function with(mt, t) return setmetatable(t or {}, mt) end `
	texts := strings.Split(strings.TrimSpace(`
		return with{__index = function(t, k) return k .. '?' end}.depth
		return {with({__index = {a = 1, b = 2}}, {a = 3}).a, with{__index = with{__index = {b = 2}}}.b, with{}.c}
		local C = {} C.__index = C function C:add(n) return self.n + n end return with(C, {n = 1}):add(2)
		local t = {} return with({__index = t}, t).x
		local t = {} with({__newindex = t}, t).x = 1
		return with{__index = 5}.x
		with{__newindex = 5}.x = 1
		return with{__index = 'abc'}.len('xy')
		return rawget(with{__index = error}, 1)
		local log = {} local t = with({__newindex = function(t, k, v) log[#log + 1] = k rawset(t, k, v) end}) t.a, t.b = 1, 2 t.a = 3 return {log, t.a}
		local to = {} local t = with{__newindex = to} t[1] = 5 return {#t, to}
		with{__newindex = function() end}[nil] = 1
		with{__newindex = string}.x = 1
		local t = with{__call = function(self, ...) return type(self), ... end} return {{t(1, 2)}, {pcall(t, 3)}}
		local n = 0 for i in with{__call = function(_, _, i) if not i then return 1 end end} do n = n + i end return n
		return with{__call = {}}()
		return pcall(with{})
		local f = function(a, b) return type(a) .. type(b) end local t = with{__add = f, __sub = f, __mul = f, __div = f, __mod = f, __pow = f, __unm = f} return {t + 1, 1 - t, t * t, '2' / t, t % 'x', t ^ {}, -t}
		return with{__add = 1} + 1
		return with{__add = with{__call = function(...) return select('#', ...) end}} + 1
		local mt = {} mt.__concat = function(a, b) return '(' .. (type(a) == 'table' and 'T' or a) .. (type(b) == 'table' and 'T' or b) .. ')' end local t = with(mt) return {'a' .. 'b' .. t .. 'c' .. 1, t .. t}
		local x = {} return x .. 'a' .. with{__concat = function() return 'b' end}
		local mt = {__eq = function() return 1 end} return {with(mt) == with(mt), with(mt) ~= with(mt), with(mt) == {}, with(mt) == 1, rawequal(with(mt), with(mt))}
		local mt = {__lt = function(a, b) return a[1] < b[1] end} local a, b = with(mt, {1}), with(mt, {2}) local all = {b, a} table.sort(all) return {a < b, a > b, a <= b, a >= b, all}
		local mt = {__le = function() return 0 end} return with(mt) <= with(mt)
		return with{__lt = function() end} < with{__lt = function() end}
		return with{__lt = function() end} < 1
		return {tostring(with{__tostring = function() return 'it' end}), #with{__len = function() return 5 end}}
		return (('ab'):gsub('.', with{__index = function(_, c) return c:upper() end}))
		return {unpack(with{__index = function() return 1 end}, 1, 2)}
		return with({__index = function() return 'x' end}, {1})
		return {pcall(error, with{__index = {err = 'inherited'}})}
		return {pcall(function() return with{__index = function() error('inside') end}.x end)}
		local mt = {} local t = with(mt) return {getmetatable(t) == mt, getmetatable(with(nil, t)) == nil, getmetatable(1) == nil, getmetatable('').__index == string}
		return getmetatable(with{__metatable = 'hidden'})
		with({}, with{__metatable = false})
		setmetatable({})
		setmetatable({}, 1)
		setmetatable(1, {})
		getmetatable()
		setmetatable(_G, nil)
		setmetatable(redis, {})
		return {ARGV[3], with({__index = function() return 'default' end}, ARGV)[3]}
		local lock = with{__index = function(_, name) return function(...) return redis.call(name, KEYS[1], ...) end end} if lock.get() == ARGV[1] then return lock.del() end return 0
		local mt = {__eq = function(a, b) return a[1] == b[1] end} if with(mt, {redis.call('get', KEYS[1])}) == with(mt, {ARGV[1]}) then return redis.call('del', KEYS[1]) end return 0
		return with{__concat = function(_, v) return v end} .. redis.call('get', KEYS[1])
		return {_G.KEYS[1], _G['ARGV'][1], _G._G == _G, _G.redis == redis, _G.tostring(1), type(_G)}
		return {rawget(_G, 'missing') == nil, rawget(_G, 'cjson') == cjson}
		return _G.missing
		return _G[1]
		_G.x = 1
		_G = 1
		getmetatable(_G).__index = nil
		return _G.redis.call('get', _G.KEYS[1])`), "\n")
	for i := range texts {
		texts[i] = with + texts[i]
	}
	return texts
}

// No map or set has two elements, because Lua does not define their order.
func typedReplyScripts() []string {
	return []string{
		`return {map = {a = 1}}`, `return {map = {}}`, `return {map = {[{1}] = {set = {x = true}}}}`, `return {map = 1, 2}`,
		`return {set = {a = false}}`, `local t = {} t.t = t return {set = t}`, `return {map = {5}, set = {6}, 7}`,
		`return {big_number = '123456789012345678901234567890'}`, `return {big_number = '1\r\n2'}`, `return {big_number = 1}`,
		`return {verbatim_string = {format = 'txt', string = 'a\r\nb'}}`, `return {verbatim_string = {format = 'x', string = ''}}`,
		`return {verbatim_string = {format = 'markdown', string = 'a'}}`, `return {verbatim_string = {format = 'txt'}, 1}`,
		`return {map = {holder = redis.call('get', KEYS[1])}}`, `return {set = {[redis.call('get', KEYS[1]) or 1] = true}}`,
		`return {verbatim_string = {format = 'txt', string = redis.call('get', KEYS[1])}}`, `return {map = ARGV[1] and KEYS}`,
		`redis.setresp(3) return {map = {[true] = false}}`, `redis.setresp(3) return {true, false}`, `redis.setresp(3) return false`,
		`redis.setresp(3)`, `return {true, false}`,
	}
}

func TestMetatablesAndTypedRepliesAreLikeRealRedis(t *testing.T) {
	addr := realredis.Run(t).Addr
	for _, proto := range []int{2, 3} {
		compareScripts(t, realredis.Dial(t, addr, proto), proto, scripts(slices.Concat(metatableScripts(), typedReplyScripts())...))
	}
}

func TestTypedRepliesInATransactionAreLikeRealRedis(t *testing.T) {
	addr := realredis.Run(t).Addr
	var queue [][]string
	var queued [][][]byte
	for _, text := range typedReplyScripts() {
		queue = append(queue, []string{"EVAL", text, "1", "k", "tok"}, []string{"MGET", "k", "k"}, []string{"EVAL", "return true", "1", "other"})
	}
	for _, args := range queue {
		queued = append(queued, words(args))
	}
	for _, proto := range []int{2, 3} {
		conn := realredis.Dial(t, addr, proto)
		replies := conn.Do(slices.Concat([][]string{{"MULTI"}}, queue, [][]string{{"EXEC"}})...)
		if got, _ := free().execQueue(t, testEnv(), proto, nil, queued); got != oracle.Identify(t, conn).Reconcile(got, replies[len(replies)-1]) {
			t.Errorf("RESP%d:\ngot  %q\nwant %q", proto, got, replies[len(replies)-1])
		}
	}
}

func TestScriptCanProbeForACommand(t *testing.T) {
	compareScripts(t, realredis.Dial(t, realredis.Run(t).Addr, 2), 2, scripts(
		`return redis.pcall('newercommand')`,
		`return {pcall(redis.call, 'newercommand', KEYS[1])}`,
		`if redis.pcall('newercommand', KEYS[1]).err and redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0`,
	))
}

func TestHashRepliesUnderRESP3AreLikeRealRedis(t *testing.T) {
	addr := realredis.Run(t).Addr
	for _, proto := range []int{2, 3} {
		s, conn := newStored("a"), realredis.Dial(t, addr, proto)
		for _, text := range []string{
			`redis.call('hset', KEYS[1], 'w1', 2) redis.setresp(3) return redis.call('hgetall', KEYS[1])`,
			`redis.call('sadd', '{a}s', 'w1') redis.setresp(3) return redis.call('smembers', '{a}s')`,
			`return {redis.call('hlen', KEYS[1]), redis.pcall('newercommand')}`,
		} {
			args := []string{"EVAL", text, "1", "a"}
			if got, want := s.do(t, proto, args), conn.Do(args)[0]; got != oracle.Identify(t, conn).Reconcile(got, want) {
				t.Errorf("RESP%d: %s: got %q, want %q", proto, text, got, want)
			}
		}
	}
}
