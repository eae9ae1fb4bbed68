package hosts

import (
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// portableExpressions have the same result on both proxies and on Redis for amd64.
var portableExpressions = []string{
	// Arithmetic on times and TTLs. The interpreter must round after each operator.
	"1700000000123%1000", "1700000000123456%1000000", "1700000000.123%60", "-7%3", "2^53%10",
	"1700000000*1000+123456/1000", "0.1*3+0.7", "0.1*10-1", "10^15", "2^0.5", "1.5^7",
	"math.floor(-0.5)", "math.ceil(30000/7)", "math.fmod(5.3,0.1)", "math.sqrt(2)", "math.pow(2,0.3)",
	"1.1^50", "8.47^0.59", "6.94^5.11", "math.pow(2.11,-4.45)",
	"tostring(1700000000123)", "tonumber('0x10')", "redis.sha1hex('a')",

	// Numbers outside the range of an integer, which the processors convert differently.
	"2^63", "-2^63", "1e30", "1/0", "tonumber('1e400')", "('abc'):sub(-1/0)",
	"string.format('%d',2^63)", "string.format('%x',-1)", "string.format('%u',-5)",
	"bit.tobit(2^40+1)", "bit.tobit(2^63)", "bit.tohex(-1)",
	"cjson.encode({[2^63]=1})", "cjson.encode({1e30})",
	"cmsgpack.pack(2^63)", "cmsgpack.pack(-2^63)", "cmsgpack.pack(1e30)",
	"struct.pack('>I8',2^64)", "struct.pack('>i8',-1)", "struct.pack('>I8',0/0)", "struct.pack('>i4',1e30)",
}

// unlikeRedisExpressions have the same result on both proxies. Redis may differ, because C leaves
// these conversions undefined.
var unlikeRedisExpressions = []string{
	"string.format('%x',2^64)", "string.format('%c',2^40+65)", "('abc'):sub(2^63)",
}

// The processors choose different signs for a new NaN, so the interpreter sets it.
var nanExpressions = []string{
	"0/0", "-(0/0)", "math.sqrt(-1)", "math.max(0/0,1)", "tostring(0/0)",
	"string.format('%.3f',0/0)", "cmsgpack.pack(0/0)", "struct.pack('>d',0/0)",
}

// Lua defines a%b as a-floor(a/b)*b. The product is inexact in moduloExpressions, so they would differ
// if the compiler fused it with the subtraction, as it may on arm64.
var moduloExpressions = []string{
	"5.3%0.1", "1700000000.123%0.001", "1700000000123%0.1", "1e15%0.7", "2^62%1000003",
}

// evaluate returns the result of a Lua expression. A number appears as an integer reply and with all digits.
func evaluate(t *testing.T, addr, expression string) string {
	t.Helper()
	script := `redis.call('exists', KEYS[1])
local value = ` + expression + `
if type(value) == 'number' then return {value, string.format('%.17g', value)} end
return value`
	reply := do(t, addr, "EVAL", script, "1", "key")
	if isError(reply) {
		t.Errorf("%s on %s: %s", expression, addr, reply)
	}
	return reply
}

func TestLuaAgreesAcrossArchitectures(t *testing.T) {
	tier.Set(t, tier.Arm64)
	emulated := arm64Binary(t)
	c := startMasters(t, redis7)
	amd64, arm64 := c.addProxy(t, binary), c.addProxy(t, emulated)
	redis, err := harness.StartRedis(t.TempDir())
	must(t, err)
	t.Cleanup(redis.Kill)

	for _, group := range []struct {
		name        string
		expressions []string
		redisSame   bool // whether its result must equal the amd64 proxy's
	}{
		{name: "portable", expressions: portableExpressions, redisSame: true},
		{name: "unlike Redis", expressions: unlikeRedisExpressions},
		{name: "NaN", expressions: nanExpressions, redisSame: true},
		{name: "inexact modulo", expressions: moduloExpressions, redisSame: true},
	} {
		t.Run(group.name, func(t *testing.T) {
			for _, e := range group.expressions {
				want := evaluate(t, amd64.Addr, e)
				compare(t, e+" on arm64", evaluate(t, arm64.Addr, e), want, true)
				compare(t, e+" on Redis", evaluate(t, redis.Addr(), e), want, group.redisSame)
			}
		})
	}
}

// compare logs a difference from the amd64 proxy's result, and fails the test if there must be none.
func compare(t *testing.T, what, got, amd64 string, mustAgree bool) {
	t.Helper()
	if got == amd64 {
		return
	}
	t.Logf("%s is %s, but %s on the amd64 proxy", what, got, amd64)
	if mustAgree {
		t.Fail()
	}
}
