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

// dice generates the inputs of library functions.
type dice struct{ *rand.Rand }

func (d dice) pick(from ...string) string { return from[d.IntN(len(from))] }

// join concatenates up to most random pieces.
func (d dice) join(most int, pieces ...string) string {
	var b strings.Builder
	for range d.IntN(most + 1) {
		b.WriteString(d.pick(pieces...))
	}
	return b.String()
}

func (d dice) patternCall() (script string, args []string) {
	subject := d.join(8, "a", "a", "b", "ab", "B", "1", "23", ":", " ", "(", ")", "(a)", "-", "]", "^", "%", "\x00", "\n", "é")
	pattern := d.pick("", "", "", "^") + d.join(4, strings.Fields(`a b . .- .* a* a+ b? %a+ %d %w* %s %p %l %u %x %c %z %A %S+ %W %% %.
		(a) (.) (%w+) (.-) ((.)b?) () [ab] [^a]+ [a-c]* [%d:] []] [^]] [a-] [%]-] %b() %baa %f[%w] %f[%W] %1 (.)%1 $
		( ) [ ] % * + - ? ^ %b %f %0 %2`)...)
	return d.pick(
		`return {string.find(ARGV[1], ARGV[2])}`,
		`return {string.find(ARGV[1], ARGV[2], ARGV[3])}`,
		`return {string.find(ARGV[1], ARGV[2], ARGV[3], true)}`,
		`return {ARGV[1]:match(ARGV[2], ARGV[3])}`,
		`local all = {} for a, b in ARGV[1]:gmatch(ARGV[2]) do all[#all+1] = {a, b} end return all`,
		`return {string.gsub(ARGV[1], ARGV[2], ARGV[4])}`,
		`return {string.gsub(ARGV[1], ARGV[2], ARGV[4], ARGV[3])}`,
		`return {string.gsub(ARGV[1], ARGV[2], {a = 'X', b = false, B = {}, 7})}`,
		`return {string.gsub(ARGV[1], ARGV[2], string.upper)}`,
		`return {ARGV[1]:gsub(ARGV[2], function(a, b) if a ~= 'a' then return string.gsub(a, '.', '%0%0') .. (b or '') end end)}`,
	), []string{subject, pattern, d.pick("1", "0", "2", "-1", "-3", "99", "-99"), d.join(3, "x", "%0", "%1", "%1", "%2", "%%", "%")}
}

func (d dice) formatCall() (script string, args []string) {
	verb := d.pick(strings.Split("ddiouxXeEfgGcssqy%", "")...)
	values := []string{"0", "1", "8", "65", "255", "2.5", "0.00001234", "100000", "1234567", "1700000000123", "text"}
	switch verb {
	case "c":
		values = []string{"0", "65", "255", "321"}
	case "d", "i":
		values = append(values, "-1", "-42.9")
	case "e", "E", "f", "g", "G":
		values = append(values, "-0", "-42.9", "inf", "-inf", "1e100", "0.05")
	case "s", "q":
		values = []string{"", "abc", "héé", "a\x00b", "\"\r\n\\", strings.Repeat("x\x00", 50)}
	}
	directive := "%" + d.join(d.IntN(7), "-", "+", " ", "#", "0", "0") + d.pick("", "", "1", "5", "12", "99", "100") +
		d.pick("", "", "", ".", ".0", ".2", ".17", ".100") + verb
	return `return string.format(ARGV[1], ARGV[2])`, []string{"<" + directive + d.pick("", ">", ">", "%%", "%d"), d.pick(values...)}
}

func (d dice) sortCall() (script string, args []string) {
	for i := range d.IntN(20) {
		args = append(args, fmt.Sprint(d.IntN(5), ":", i))
	}
	return d.pick(
		`table.sort(ARGV)`,
		`table.sort(ARGV, function(a, b) return a > b end)`,
		`table.sort(ARGV, function(a, b) return a:byte() < b:byte() end)`, // with ties
		`table.sort(ARGV, function() return true end)`,
		`table.sort(ARGV, function() error('stop') end)`,
		`table.sort(ARGV, 1)`,
		`ARGV[1] = 1 table.sort(ARGV)`,
	) + ` return ARGV`, args
}

func (d dice) bitCall() (script string, args []string) {
	name := d.pick(strings.Fields("tobit bnot bswap band bor bxor lshift rshift arshift rol ror tohex")...)
	return "return bit." + name + "(unpack(ARGV))",
		strings.Fields(d.join(3, "0 ", "1 ", "-1 ", "4 ", "-4 ", "33 ", "2.5 ", "3.5 ", "0x12ab56ef ", "4294967295 ", "1700000000123 ", "x "))
}

func (d dice) randomCall() (script string, args []string) {
	return `math.randomseed(ARGV[1]) return {tostring(math.random()), tostring(math.random(unpack(ARGV, 2)))}`,
		strings.Fields(d.pick("0 ", "42 ", "-7 ", "1700000000123 ", "x ") + d.join(3, "1 ", "0 ", "-5 ", "10 ", "1000000 "))
}

func TestLuaLibraryIsLikeRealRedis(t *testing.T) {
	addr := realredis.Run(t).Addr
	for name, test := range testenv.Sorted(map[string]struct {
		calls    int
		generate func(dice) (string, []string)
	}{
		"patterns": {10000, dice.patternCall}, "format": {5000, dice.formatCall},
		"sort": {500, dice.sortCall}, "bit": {1000, dice.bitCall}, "random": {200, dice.randomCall},
	}) {
		t.Run(name, func(t *testing.T) {
			d, failures := dice{testenv.Rand(t)}, 0
			calls := make([][]string, test.calls)
			for i := range calls {
				script, args := test.generate(d)
				calls[i] = append([]string{"EVAL", script, "0"}, args...)
			}
			conn := realredis.Dial(t, addr, 2)
			server := oracle.Identify(t, conn)
			for i, want := range conn.Do(calls...) {
				c := comparison{args: calls[i], proto: 2}
				if got := c.run(t).reply; got != server.Reconcile(got, want) && failures < 8 {
					failures++
					t.Errorf("%q:\ngot  %q\nwant %q", calls[i][1:], got, want)
				}
			}
		})
	}
}

// These scripts apply the library to a lock's value, which is unknown when they are planned.
func TestLuaLibraryOnLockValuesIsLikeRealRedis(t *testing.T) {
	var cases []scriptCase
	for _, condition := range []string{
		`v:match('^(%a+):') == ARGV[1]`, `ARGV[1]:find(v)`, `v:gmatch('%a+')() == ARGV[1]`,
		`('x'):gsub('x', v) == 'tok'`, `('x'):gsub('x', {x = v}) == 'tok'`, `('x'):gsub('x', function() return v end) == 'tok'`,
		`('%05s'):format(v) == '  tok'`, `bit.band(v, 1) == 1`, `math.random(v, 7) == 7`,
		`(function(t) table.sort(t) return t[1] == 'p' end)({v, 'p'})`,
		`pcall((ipairs({})))`,
	} {
		cases = append(cases, scripts(`local v = redis.call('get', KEYS[1]) if v and `+condition+` then return redis.call('del', KEYS[1]) end return 0`)...)
	}
	compareScripts(t, realredis.Dial(t, realredis.Run(t).Addr, 2), 2, cases)
}
