package commands

import (
	"strings"
	"testing"
)

func TestRefusalsNameTheReason(t *testing.T) {
	e := testEnv()
	e.MaxTTL = 1_000_000
	deep := strings.Repeat("(", 100) + "1" + strings.Repeat(")", 100)
	nested := "return " + strings.Repeat("{", 100) + strings.Repeat("}", 100)
	for _, test := range []struct{ text, want string }{
		{`for i = 1, 1000 do redis.call('get', 'k' .. i) end`, ""},
		{`for i = 1, 1001 do redis.call('get', 'k' .. i) end`, "uses more than 1000 keys"},
		{`if redis.call('get', 'a') == 'x' then redis.call('select', 1) redis.call('get', 'b') end`, "in more than one database (0 and 1)"},
		{`redis.call('get', KEYS[1]) redis.call('select', 1) redis.call('get', KEYS[1])`, "in more than one database (0 and 1)"},
		{`if redis.call('get', KEYS[1]) == 'tok' then redis.call('hset', 'c', 'x', 'y') end`, "calls 'HSET'"},
		{`redis.pcall('sadd', KEYS[1], 'x')`, "calls 'SADD'"},
		{`local e = coroutine.wrap`, "uses 'coroutine'"},
		{`cjson.encode_sparse_array(true)`, "uses 'cjson.encode_sparse_array'"},
		{`return cjson.decode('[0x10]')`, "decodes a non-standard JSON number"},
		{`local t = {1, 2} for i = 1, 30 do t = {t, t} end return cjson.encode(t)`, "takes more than"},
		{`return cmsgpack.unpack(('x'):rep(9000))`, "unpacks more than 4000 values at once"},
		{`return struct.unpack(('b'):rep(9000), ('x'):rep(9000))`, "unpacks more than 4000 values at once"},
		{`return cmsgpack.pack(redis)`, "uses 'redis."},
		{`return cmsgpack.unpack(('\145'):rep(2000))`, "unpacks data nested more than 1000 deep"},
		{`return _G.coroutine`, "uses 'coroutine'"},
		{`return setmetatable({}, {__index = function(t, k) return t[k] end}).x`, "nests function calls more than 64 deep"},
		{`return tostring(setmetatable({}, {__tostring = tostring}))`, "locals and arguments at once"},
		{`return setmetatable({}, {__call = pcall})()`, "locals and arguments at once"},
		{`local n = 0 for i = 1, 10000 do n = n + i end`, ""},
		{`redis.call('newercommand')`, "calls 'NEWERCOMMAND'"},
		{`redis.pcall('scan', 0)`, "calls 'SCAN'"},
		{`return math.sin()`, "uses 'math.sin'"},
		{`return tostring({})`, "calls tostring on a table"},
		{`redis.call('set', KEYS[1], 'x', 'PX', 1000001)`, "TTL of 1000001 ms, longer than the 1000000 ms of --max-ttl"},
		{`redis.call('expire', KEYS[1], 1001)`, "TTL of 1001000 ms"},
		{`while true do end`, "takes more than 200000 steps"},
		{`local function f() return f() end return f()`, "nests function calls more than 64 deep"},
		{`local function f() f() end pcall(f)`, "nests function calls more than 64 deep"},
		{`return ('x'):rep(2000000)`, "needs more than 1024 KiB"},
		{`local t = {} for i = 1, 8000 do t[i] = {} end`, "needs more than 1024 KiB"},
		{`local t = {1, 2} for i = 1, 30 do t = {t, t} end return t`, "returns more than 4 MiB or 100000 elements"},
		{`local t = {} t[1] = t return t`, "returns a reply nested more than 64 deep"},
		{`local s = ('x'):rep(100000) local t = {} for i = 1, 100 do t[i] = s end return t`, "returns more than 4 MiB"},
		{`local t = {} t.map = t return t`, "returns a reply nested more than 64 deep"},
		{`local t = {} for i = 1, 30 do t = {map = {t, t}} end return t`, "returns more than 4 MiB or 100000 elements"},
		{"return " + deep, ""},
		{nested, "is nested more than 64 deep"},
		{"return " + strings.Repeat("not ", 100) + "1", "is nested more than 64 deep"},
		{strings.Repeat("do ", 100) + strings.Repeat("end ", 100), "is nested more than 64 deep"},
		{"return 1 --" + strings.Repeat(" ", 64<<10), "is longer than 64 KiB"},
		{`local f = function() return 1 end local f = function() return f() end return f()`, "has a local function 'f'"},
		{"local a" + strings.Repeat(", a", 250), "has more than 200 local variables"},
	} {
		sha, err := e.Scripts.Load([]byte(test.text))
		if err != nil {
			t.Errorf("%.80s: does not load: %v", test.text, err)
			continue
		}
		var p plan
		errText := e.Scripts.get([]byte(sha)).plan(&p, words([]string{"k"}), nil, 0, false, e)
		if test.want == "" {
			if errText != "" {
				t.Errorf("%.80s: refused: %s", test.text, errText)
			}
			continue
		}
		if !strings.HasPrefix(errText, "ERR redlock-proxy: this script ") || !strings.Contains(errText, test.want) {
			t.Errorf("%.80s:\n got %s\nwant … %s …", test.text, errText, test.want)
		}
	}
}

func TestHugeArgumentsCostNoMoreThanTheirBound(t *testing.T) {
	e := testEnv()
	huge := strings.Repeat("x", 1<<20)
	other := huge[1:] + "y"
	for _, text := range []string{
		`local t = {} for i = 1, 9 do t[i .. 'k'] = i end while true do local x = t[ARGV[1]] end`,
		`local t = {} while true do t[ARGV[1]] = 1 end`,
		`while true do local x = ARGV[1] == ARGV[2] end`,
		`while true do local x = ARGV[1] < ARGV[2] end`,
		`while true do pcall(assert, false, ARGV[1]) end`,
		`while true do pcall(error, ARGV[1]) end`,
		`while true do redis.error_reply(ARGV[1]) end`,
		`while true do redis.pcall('expire', KEYS[1], 1, ARGV[1]) end`,
		endlessBadOption,
		`while true do redis.sha1hex(ARGV[1]) end`,
		`while true do string.find(ARGV[1], ARGV[2], 1, true) end`,
		`while true do string.format(ARGV[1]) end`,
		`while true do string.format('%s', ARGV[1]) end`,
		`while true do ARGV[1]:upper() end`,
		`while true do table.concat({ARGV[1], ARGV[2]}) end`,
		`while true do redis.pcall('del', ARGV[1]) redis.pcall('set', ARGV[1], ARGV[2]) end`,
		`while true do redis.pcall('get', ARGV[1]) redis.pcall('get', ARGV[2]) end`,
		`redis.call('get', KEYS[1]) redis.call('del', ARGV[1]) redis.call('lpush', ARGV[1], 1) while true do redis.call('del', ARGV[2]) end`,
		`redis.call('get', KEYS[1]) redis.call('del', ARGV[1]) redis.call('lpush', ARGV[1], 1) while true do redis.call('del', ARGV[2]) redis.call('lpush', ARGV[2], 1) end`,
		`while true do redis.pcall('set', KEYS[1], ARGV[1], 'ifeq', ARGV[2]) redis.pcall('set', KEYS[1], ARGV[2]) end`,
		endlessBadNumber,
		`while true do struct.pack('s', ARGV[1]) end`,
		`while true do cmsgpack.pack(ARGV[1]) end`,
		`while true do cmsgpack.unpack_limit(ARGV[1], 1000) end`,
		`while true do cjson.encode(ARGV[1]) end`,
		`while true do pcall(cjson.decode, ARGV[1]) end`,
		`while true do pcall(cjson.decode, '"' .. ARGV[1]) end`,
		`while true do cjson.decode('"' .. ARGV[1] .. '"') end`,
		`while true do struct.unpack('s', ARGV[1] .. '\0') end`,
		`while true do pcall(struct.unpack, 's', ARGV[1]) end`,
		`while true do pcall(struct.size, ARGV[1]) end`,
	} {
		// A KiB counts as one of 200,000 steps, so 200 passes over a MiB must be refused.
		text = strings.Replace(text, "while true do", "for pass = 1, 200 do", 1)
		s, err := e.Scripts.compile([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		errText := s.plan(new(plan), words([]string{"k"}), words([]string{huge, other}), 0, false, e)
		if !strings.Contains(errText, "takes more than") && !strings.Contains(errText, "needs more than") {
			t.Errorf("%s: %.200s", text, errText)
		}
	}
	s, err := e.Scripts.compile([]byte(`for pass = 1, 10 do local x = ARGV[1] == ARGV[2] end return redis.sha1hex(ARGV[1])`))
	if err != nil {
		t.Fatal(err)
	}
	if errText := s.plan(new(plan), words([]string{"k"}), words([]string{huge, other}), 0, false, e); errText != "" {
		t.Errorf("a few passes: %.200s", errText)
	}
}

// These scripts reject a long argument without reading it, so it counts as no steps.
const (
	endlessBadOption = `repeat redis.pcall('set', KEYS[1], 'v', ARGV[1]) until false`
	endlessBadNumber = `repeat local x = tonumber(ARGV[1]) until false`
)

func BenchmarkRejectedHugeArgument(b *testing.B) {
	e, huge := testEnv(), strings.Repeat("x", 1<<20)
	for name, text := range map[string]string{"option": endlessBadOption, "number": endlessBadNumber} {
		b.Run(name, func(b *testing.B) {
			args := words([]string{"EVAL", text, "1", "k", huge})
			for b.Loop() {
				e.Parse(new(Command), args, 0)
			}
		})
	}
}
