package commands

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/oracle"
	"redlock-proxy/internal/testenv/realredis"
)

// compareLibrary runs scripts that need no key, in a real redis-server and here. ARGV[1] has
// every byte.
func compareLibrary(t *testing.T, texts []string) {
	t.Helper()
	var bytes []byte
	for i := range 256 {
		bytes = append(bytes, byte(i))
	}
	var pipeline [][]string
	for _, text := range texts {
		pipeline = append(pipeline, []string{"EVAL", text, "0", string(bytes)})
	}
	conn := realredis.Dial(t, realredis.Run(t).Addr, 2)
	server, failed := oracle.Identify(t, conn), 0
	for i, real := range conn.Do(pipeline...) {
		c := comparison{args: pipeline[i], proto: 2}
		ours := c.run(t).reply
		if scriptDiffersOn(server, texts[i]) || convertsLengthDifferently(server, texts[i], ours, real) {
			continue
		}
		if ours != server.Reconcile(ours, real) {
			if failed++; failed <= 20 {
				t.Errorf("%s\nreal %q\nours %q", texts[i], real, ours)
			}
		}
	}
	t.Logf("%d scripts, %d differ", len(texts), failed)
}

// results wraps expressions so that all that they return is seen, numbers with their digits.
func results(expressions ...string) (texts []string) {
	for _, e := range expressions {
		texts = append(texts, `local r = {`+e+`} for i = 1, #r do r[i] = type(r[i]) .. ' ' .. tostring(r[i]) end return r`)
	}
	return texts
}

func TestStructIsLikeRealRedis(t *testing.T) {
	texts := results(
		`struct.pack('Bc0I', 3, 'abc', 7)`, `struct.unpack('Bc0I', '\3abc\7\0\0\0')`, `struct.unpack('Bc0I', '\3ab')`, `struct.unpack('Bc0', '\3ab')`,
		`struct.pack('bBhHlLiI', -1, 255, -2, 65535, -3, 4, -5, 6)`, `struct.pack('>bBhHlLiI', -1, 255, -2, 65535, -3, 4, -5, 6)`, `struct.pack('T', 5)`,
		`struct.pack('<i3>i3i16>I16i0', 1, 2, -3, 4, 5)`, `struct.pack('!4Bi<!Bd', 1, 2, 3, 4)`, `struct.pack('!Bxhxx l', 1, 2, 3)`, `struct.pack('!8Bi3Bi7', 1, 2, 3, 4)`,
		`struct.pack('fd>fd', 1.5, 0.1, -2.5, 1/3)`, `struct.pack('fffd', 1e300, 0/0, 1/0, -1/0)`, `struct.pack('LLLLL', 0/0, 2^64, 2^63, -1.5, -2^70)`, `struct.pack('B', 300.7)`,
		`struct.pack('s', 'abc')`, `struct.pack('ss', 'a\0b', 5)`, `struct.pack('c2c0c', 'abc', 'abc', 'abc')`, `struct.pack('c5', 'abc')`, `struct.pack('i', '12')`,
		`struct.pack('i')`, `struct.pack('i', 'x')`, `struct.pack('i', {})`, `struct.pack('s', nil)`, `struct.pack()`, `struct.pack({})`, `struct.pack('')`, `struct.pack('i\0i', 1)`,
		`struct.pack('z')`, `struct.pack('\200')`, `struct.pack('5')`, `struct.pack('i33', 1)`, `struct.pack('i9999999999', 1)`, `struct.pack('!3')`, `struct.pack('!0')`,
		`struct.unpack('bBhHlLiI', ARGV[1], 120)`, `struct.unpack('>bBhHlLiI', ARGV[1], 120)`, `struct.unpack('!8bBhHlLiI', ARGV[1], 120)`, `struct.unpack('i3i5i7I9i16>i9>I12', ARGV[1], 121)`,
		`struct.unpack('i0i9I12', ARGV[1])`, `struct.unpack('fd>fd', ARGV[1], 60)`, `struct.unpack('ssc3c', 'ab\0\0xyzq')`, `struct.unpack('s', 'abc')`, `struct.unpack('x c x', 'abc')`,
		`struct.unpack('c0', 'abc')`, `struct.unpack('sc0', '2\0abc')`, `struct.unpack('sc0', 'x\0abc')`, `struct.unpack('bc0', '\255abc')`, `struct.unpack('i', 'abc')`,
		`struct.unpack('i', 'abc', -1)`, `struct.unpack('i', 'abc', 0)`, `struct.unpack('', 'abc', -1)`, `struct.unpack('', 'abc', 9)`, `struct.unpack(' ', 'abc', 4)`, `struct.unpack(' ', 'abc', 5)`,
		`struct.unpack('b', 'abc', 2.7)`, `struct.unpack('b', 'abc', nil)`, `struct.unpack('b', 'abc', 'x')`, `struct.unpack('b')`, `struct.unpack()`, `struct.unpack('z', 'abc')`, `struct.unpack('b', 123)`,
		`struct.size('bBhHlLiIfdxT')`, `struct.size('!bBhHlLiIfdx')`, `struct.size('c10 i3')`, `struct.size('s')`, `struct.size('c0')`, `struct.size('z5')`, `struct.size('?')`, `struct.size('!5')`, `struct.size('')`,
		`struct.foo`, `pcall(struct.pack, 'i', 1)`, `type(struct)`,
	)
	r := testenv.Rand(t)
	for range 300 {
		format, values := "", ""
		for range 1 + r.IntN(6) {
			option := strings.Fields("b B h H l L i I i2 I3 i8 f d x s c0 c2 < > ! !2 !4")[r.IntN(22)]
			format += option
			switch option[0] {
			case 's', 'c':
				values += fmt.Sprintf(", 'ab%d'", r.IntN(1000))
			case 'x', '<', '>', '!':
			default:
				values += fmt.Sprintf(", %v", []any{r.IntN(300) - 100, r.Int64(), -r.Int64N(1 << 40), r.NormFloat64()}[r.IntN(4)])
			}
		}
		texts = append(texts, results(
			fmt.Sprintf("struct.pack('%s'%s)", format, values),
			fmt.Sprintf("struct.unpack('%s', struct.pack('%s'%s))", format, format, values),
			fmt.Sprintf("struct.unpack('%s', ARGV[1], %d)", format, 1+r.IntN(256)),
		)...)
	}
	compareLibrary(t, texts)
}

func TestJSONIsLikeRealRedis(t *testing.T) {
	texts := results(
		`cjson.encode(ARGV[1])`, `cjson.encode({1, 'a', true, false, cjson.null, {}, {{}}, 2.5})`, `cjson.encode({a = {1, {b = 'c'}}})`, `cjson.encode({[1.5] = 1})`, `cjson.encode({[0] = 1})`,
		`cjson.encode({[-1] = 1})`, `cjson.encode({[2] = 'x'})`, `cjson.encode({1, nil, 3})`, `cjson.encode({[10] = 1})`, `cjson.encode({[11] = 1})`, `cjson.encode({[2^40] = 1})`, `cjson.encode({[1/0] = 1})`,
		`cjson.encode({[true] = 1})`, `cjson.encode(nil)`, `cjson.encode()`, `cjson.encode(1, 2)`, `cjson.encode(type)`, `cjson.encode({type})`, `cjson.encode(0/0)`, `cjson.encode(-1/0)`, `cjson.encode(-0)`,
		`cjson.encode(0.1)`, `cjson.encode(1/3)`, `cjson.encode(1e14)`, `cjson.encode(1e100)`, `cjson.encode(123456789012345)`, `cjson.encode('')`, `cjson.encode({['a\0"'] = ''})`,
		`cjson.decode('[1, 2.5, -3e2, "x", true, false, null, [], {}]')[3]`, `unpack(cjson.decode('[1, 2.5, -3e2, "x", true, false, null]'))`, `cjson.decode('{"a": {"b": [1, "c"]}}').a.b[2]`,
		`cjson.decode('{"a": 1, "a": 2}').a`, `cjson.decode(' \t\r\n7 ')`, `cjson.decode(7)`, `cjson.decode('+5')`, `cjson.decode('012')`, `cjson.decode('1e999')`, `cjson.decode('-.5')`, `cjson.decode('5.')`, `cjson.decode('1e')`,
		`cjson.decode('"\\u0041\\u00e9\\u20AC\\ud83d\\ude00\\u0000\\n\\/\\"\\\\"')`, `cjson.decode('"\\ud83d"')`, `cjson.decode('"\\ud83dxxxxxx"')`, `cjson.decode('"\\ude00\\ude00"')`, `cjson.decode('"\\u+123"')`,
		`cjson.decode('"\\u12"')`, `cjson.decode('"a\\x"')`, `cjson.decode('"a\\')`, `cjson.decode('"abc')`, `cjson.decode('-')`, `cjson.decode('-  5')`, `cjson.decode('1.5.5')`, `cjson.decode('1_0')`, `cjson.decode('0x')`,
		`cjson.decode('')`, `cjson.decode('  ')`, `cjson.decode('nope')`, `cjson.decode('nul')`, `cjson.decode('N')`, `cjson.decode('True')`, `cjson.decode('/')`, `cjson.decode('\200')`, `cjson.decode("'a'")`, `cjson.decode('1 2')`,
		`cjson.decode('[')`, `cjson.decode('[1')`, `cjson.decode('[1,')`, `cjson.decode('[1,]')`, `cjson.decode('[1 2]')`, `cjson.decode('[,]')`, `cjson.decode('[}')`, `cjson.decode(']')`, `cjson.decode('{')`, `cjson.decode('{1')`,
		`cjson.decode('{"a"')`, `cjson.decode('{"a" 1}')`, `cjson.decode('{"a":')`, `cjson.decode('{"a":}')`, `cjson.decode('{"a":1')`, `cjson.decode('{"a":1,}')`, `cjson.decode('{"a":1]')`, `cjson.decode('{a:1}')`,
		`cjson.decode(nil)`, `cjson.decode()`, `cjson.decode({})`, `cjson.decode('1', 2)`, `cjson.decode('\0a')`, `cjson.decode('a\0')`, `cjson.decode('12\0a')`, `cjson.decode('"ab\0"')`, `cjson.decode('\0')`,
		`cjson.decode(('['):rep(1000))`, `cjson.decode(('['):rep(1001))`, `cjson.decode(('['):rep(999) .. '{"a":[')`, `#cjson.encode(cjson.decode(('['):rep(1000) .. (']'):rep(1000)))`,
		`cjson.encode({cjson.decode(('['):rep(1000) .. (']'):rep(1000))})`, `cjson._NAME, cjson._VERSION`, `cjson.foo`,
		`type(cjson.null)`, `tostring(cjson.null)`, `cjson.null == cjson.decode('null')`, `cjson.null == nil`, `cjson.null and 1`, `cjson.null .. 'x'`, `cjson.null + 1`, `cjson.null < cjson.null`, `#cjson.null`, `cjson.null()`, `cjson.null.x`, `-cjson.null`,
	)
	texts = append(texts, `return cjson.null`, `return {1, cjson.null, 2}`, `return cjson.decode('[1, "a", null, [true, false]]')`, `redis.call('set', 'k', cjson.null)`, `error(cjson.null)`, `local t = {} t[cjson.null] = 1 return t[cjson.decode('null')]`)
	r := testenv.Rand(t)
	for range 300 {
		v := randomLua(r, 4)
		texts = append(texts, results("cjson.encode("+v+")", "cjson.encode(cjson.decode(cjson.encode("+v+")))")...)
		// A text with something wrong.
		texts = append(texts, `local s = cjson.encode(`+v+`) local i = `+fmt.Sprint(1+r.IntN(12))+` return {pcall(cjson.decode, s:sub(1, i) .. '`+string(`{}[],:"e1- `[r.IntN(11)])+`' .. s:sub(i + `+fmt.Sprint(r.IntN(3))+`))}`)
	}
	compareLibrary(t, texts)
}

func TestMessagePackIsLikeRealRedis(t *testing.T) {
	texts := results(
		`cmsgpack.pack(1, 'a', true, false, nil, {}, {{}}, 2.5, 0.1)`, `cmsgpack.pack({a = {1, {b = 'c'}}})`, `cmsgpack.pack({[1.5] = 1})`, `cmsgpack.pack({[0] = 1})`, `cmsgpack.pack({[2] = 'x'})`, `cmsgpack.pack({1, nil, 3})`,
		`cmsgpack.pack({[true] = 1})`, `cmsgpack.pack({[2^40] = 1})`, `cmsgpack.pack({[3] = 3, [2] = 2, [1] = 1})`, `cmsgpack.pack({1, 2, nil})`, `cmsgpack.pack(nil)`, `cmsgpack.pack()`, `cmsgpack.pack(type, cjson.null)`,
		`cmsgpack.pack(0/0)`, `cmsgpack.pack(1/0, -1/0, -0)`, `cmsgpack.pack(2^62, 2^63, -2^62, -2^62 - 1024, -2^63, -2^64, 2^53 + 1)`, `cmsgpack.pack(('x'):rep(31))`, `cmsgpack.pack(('x'):rep(32))`, `cmsgpack.pack(('x'):rep(65536))`,
		`cmsgpack.unpack('')`, `cmsgpack.unpack()`, `cmsgpack.unpack({})`, `cmsgpack.unpack(5)`, `cmsgpack.unpack('\220')`, `cmsgpack.unpack('\147\1\192\3')[3]`, `cmsgpack.unpack('\130\1\2\161a\3').a`, `cmsgpack.unpack('\129\192\1')`,
		`cmsgpack.unpack('\129\202\127\255\255\255\1')`, `cmsgpack.unpack('\221\255\255\255\255\1')`, `cmsgpack.unpack('\219\255\255\255\255a')`, `pcall(cmsgpack.unpack, '\129\192\1')`,
		`cmsgpack.unpack_one('\1\2\3')`, `cmsgpack.unpack_one('\1\2\3', 2)`, `cmsgpack.unpack_one('\1', 1)`, `cmsgpack.unpack_one('\1', 2)`, `cmsgpack.unpack_one('\1', -1)`, `cmsgpack.unpack_one('\1', 'x')`, `cmsgpack.unpack_one()`,
		`cmsgpack.unpack_limit('\1\2\3', 2)`, `cmsgpack.unpack_limit('\1\2\3', 2, 1)`, `cmsgpack.unpack_limit('\1\2\3', 0)`, `cmsgpack.unpack_limit('\1\2\3', 0, 1)`, `cmsgpack.unpack_limit('\1', -1)`, `cmsgpack.unpack_limit('\1')`,
		`cmsgpack._NAME, cmsgpack._VERSION`, `cmsgpack.foo`,
	)
	texts = append(texts, `local t = 1 for i = 1, 20 do t = {t} end return cmsgpack.pack(t)`, `local t = 1 for i = 1, 20 do t = {a = t} end return cmsgpack.pack(t)`)
	for _, bits := range []int{5, 7, 8, 15, 16, 31, 32, 53} {
		for _, around := range []string{"- 1", "", "+ 1"} {
			texts = append(texts, results(fmt.Sprintf("cmsgpack.pack(2^%d %s, -(2^%d %s))", bits, around, bits, around))...)
		}
	}
	for first := range 256 {
		for _, behind := range []string{"", `\0`, `\200\1\2`, `\0\2abcdefghij`, `\0\0\0\2abcdefghijklmnopqrstuvwxyz0123456789`, `\255\254\253\252\251\250\249\248`} {
			texts = append(texts, fmt.Sprintf(`local r = {cmsgpack.unpack('\%d%s')} return {#r, type(r[1]), type(r[1]) == 'number' and ('%%.17g'):format(r[1]) or r[1]}`, first, behind))
		}
	}
	// A constant seed: others can repack a sparse array, whose order Lua does not specify.
	r := rand.New(rand.NewPCG(3, 3))
	for range 300 {
		v := randomLua(r, 4)
		texts = append(texts, results("cmsgpack.pack("+v+")", "cmsgpack.pack(cmsgpack.unpack(cmsgpack.pack("+v+")))")...)
	}
	compareLibrary(t, texts)
}

// randomLua is an expression whose tables have one key or are arrays, for Lua promises no
// order of pairs.
func randomLua(r *rand.Rand, depth int) string {
	if depth > 0 && r.IntN(3) > 0 {
		if r.IntN(3) == 0 {
			return "{[" + []string{"'a'", "'b/'", "0", "-7", "2", "1.25", "'1'"}[r.IntN(7)] + "] = " + randomLua(r, depth-1) + "}"
		}
		items := make([]string, r.IntN(18)/depth)
		for i := range items {
			items[i] = randomLua(r, depth-1)
		}
		return "{" + strings.Join(items, ", ") + "}"
	}
	switch r.IntN(6) {
	case 0:
		return []string{"true", "false", "nil", "''", `'a\n"'`, "{}"}[r.IntN(6)]
	case 1:
		return fmt.Sprint(r.NormFloat64() * 1000)
	case 2:
		return fmt.Sprint(r.Int64() >> r.IntN(64))
	case 3:
		return fmt.Sprint(-r.Int64() >> r.IntN(64))
	case 4:
		return fmt.Sprintf("('x'):rep(%d)", r.IntN(70))
	}
	return fmt.Sprint(r.IntN(200) - 60)
}
