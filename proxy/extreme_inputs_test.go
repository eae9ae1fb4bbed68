package proxy

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"redlock-proxy/internal/descriptor"
)

// This file generates the inputs of TestExtremeArguments.

var extremeWords = append(strings.Fields(`0 0 1 1 -1 -1 2 3 a a b -0 0.5 255 65536 1000000 -1000000 2147483647 2147483648 -2147483649
	4294967296 9007199254740993 4611686018427387904 9223372036854775 9223372036854 9223372036 -9223372036854775
	9223372036854775807 9223372036854775806 -9223372036854775807 -9223372036854775808 18446744073709551615
	inf inf -inf -inf +inf nan 1e308 -1e308 5e-324 1e-4950 1e-99999999 1e99999999 0x1p-99999999 0e999999999
	( (1 (inf (-inf [a - + * [ [^ \ {} { % ?*?*?*?*?*?*?*?*?*?*?*?*b`),
	"", " ", "\x00\xff\r\n", strings.Repeat("9", 300), strings.Repeat("a", 70_000), strings.Repeat("*a", 5000)+"b")

// optionsByCategory helps a command past its parser. N stands for an extreme word. A command without
// options, or with new ones, is still covered up to that point.
var optionsByCategory = []struct{ category, options string }{
	{"string", "NX|XX|GET|KEEPTTL|PERSIST|EX N|PX N|EXAT N|PXAT N|IFEQ N|IFNE N|IFDEQ N|IFDNE N"},
	{"list", "LEFT|RIGHT|BEFORE|AFTER|RANK N|COUNT N|MAXLEN N"},
	{"sortedset", "NX|XX|GT|LT|CH|INCR|N a|BYSCORE|BYLEX|REV|LIMIT N N|BYSCORE LIMIT N N|WITHSCORE|WITHSCORES|WEIGHTS N N|AGGREGATE MIN|MATCH N|COUNT N"},
	{"hash", "N N|MATCH N|COUNT N|NOVALUES"},
	{"set", "N|MATCH N|COUNT N"},
	{"keyspace", "NX|XX|GT|LT|MATCH N|COUNT N|TYPE N"},
	{"", "N|COUNT N|WAIT N|TIMEOUT N|SAMPLES N|ID N|MAXAGE N|ON|REDIRECT N|BCAST PREFIX N|FILTERBY PATTERN N|EVAL N N|ZUNIONSTORE N N"},
}

// extremeSetup creates a key for each category. The keys "lock" and "absent" are Redlock's, unless
// they are consensus keys.
var extremeSetup = [][]string{
	{"DEL", "lock", "absent", "{g}string", "{g}float", "{g}hash", "{g}list", "{g}set", "{g}sortedset", "{g}large"},
	{"SET", "lock", "a", "NX", "PX", "100000"},
	{"INCR", "{g}string"},
	{"APPEND", "{g}float", "inf"},
	{"HSET", "{g}hash", "a", "1", "b", "inf", "0", "9223372036854775807"},
	{"RPUSH", "{g}list", "a", "b", "a"},
	{"SADD", "{g}set", "a", "b"},
	{"ZADD", "{g}sortedset", "1", "a", "inf", "b", "-inf", "0"},
	{"SADD", "{g}large", strings.Repeat("a", 20_000)}, // it also raises the bounds of a script
}

// These are Lua expressions. Those that call Redis are unknown values on the model.
var (
	extremeNumbers = strings.Fields(`0 1 1 -1 2 3 -3 0.5 36 255 8000 1e6 1/0 -1/0 0/0 2^31 2^31-1 -2^31 2^32 2^53 2^63 -2^63 1e308 5e-324`)
	extremeStrings = strings.Fields(`'' 'abc' 'abc' 'abc' '#' '1e-99999999' '0x1p99999999' '\255\0' ('a'):rep(3e4) ('a'):rep(3e4) ('9'):rep(3e4) ARGV[1]
		'%' '[a' '[^' '%b' '%bab' '%f' '%f[a]' '%1' '(()' '()' '.-' ('(a*)'):rep(32)..'b' ('a?'):rep(1e4) ('.-'):rep(40)..'b' ('%0'):rep(1e4)
		'%d%c%q%5.2s' '%x%g%i' '%99.99f%-99e' '%#o%+u%X' '%.f%.0g%s'
		'>i8c0s' '!8xbI4d' 'i0' 'c0' 'Bc0' 'dc0' 'i32' 'I9' '!0i' '!32i16' 'c2147483647' 'c99999999999999999999' 'fdlLTh'
		'\219\255\255\255\255' '\221\255\255\255\255' '\223\127\255\255\255' '\129\203\255\255\255\255\255\255\255\255\1' '\129\192\1' ('\145'):rep(3e4)
		'[1e999,"\\ud800"]' '{"a":' '"\\u12' ('['):rep(3e4)`)
	extremeTables = strings.Fields(`{} {1,2,3} {'b','a',3} {1,nil,3} {3,0/0,1,0/0,2} {[1/0]=1} {[2^31]=1} {[-1]=1,[0.5]=2} {a={}} {('a'):rep(900):byte(1,-1)}
		{err=1} {ok={}} {double=0/0} {map={[{}]=1}} {big_number='\n'} cycle endless KEYS _G string`)
	extremeValues = slices.Concat(extremeNumbers, extremeStrings, extremeTables,
		strings.Fields(`nil nil true cjson.null type pcall error always always redis.call('get',KEYS[1]) redis.call('pttl',KEYS[1])`))
)

// In extremePrelude, try calls a function, and then the iterator that it may return.
const extremePrelude = `local cycle, always = {}, function() return true end cycle[1], cycle.map = cycle, cycle
local endless = setmetatable({}, {__index = always, __call = always, __lt = always, __concat = always, __tostring = always})
local function try(...)
	local _, a, b, c = pcall(...)
	if type(a) == 'function' then return {pcall(a, b, c)} end
	return a
end `

// luaOperations are the parts of the language that are not functions of a library.
var luaOperations = []string{
	"function(a,b) return a..b end", "function(a,b) return a%b, a^b, a/b, -a end", "function(a,b) return a<b, a<=b, #a end",
	"function(a,b,c) a[b]=c return a[b], a end", "function(a,b,c) for i=a,b,c do end end", "function(a,...) return a(...) end",
	"function(...) return ... end",
}

// extremeInputs draws commands.
type extremeInputs struct{ *rand.Rand }

func (g extremeInputs) pick(from ...string) string { return from[g.IntN(len(from))] }

func (g extremeInputs) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g extremeInputs) key(d *descriptor.Descriptor) string {
	for _, category := range []string{"hash", "list", "set", "sortedset"} {
		if d.In(category) && !g.oneIn(4) {
			return "{g}" + category
		}
	}
	return g.pick("lock", "lock", "absent", "{g}string", "{g}float", "{g}large", g.pick("{g}hash", "{g}list", "{g}set", "{g}sortedset"))
}

// option returns the words of an option that the command may have.
func (g extremeInputs) option(d *descriptor.Descriptor) (words []string) {
	for _, o := range optionsByCategory {
		if o.category == "" || d.In(o.category) {
			words = strings.Fields(g.pick(strings.Split(o.options, "|")...))
			break
		}
	}
	for i, word := range words {
		if word == "N" {
			words[i] = g.pick(extremeWords...)
		}
	}
	return words
}

// call returns a call with a valid number of arguments.
func (g extremeInputs) call(d *descriptor.Descriptor) []string {
	args := strings.Split(d.Name, "|")
	for len(args) < max(d.Arity, -d.Arity) {
		switch i := len(args); {
		case d.Keys.Counted && i == 2 && !g.oneIn(4):
			args = append(args, "2", g.key(d), g.key(d))
		case i == d.Keys.First, i > d.Keys.First && i <= d.Keys.Last:
			args = append(args, g.key(d))
		case d.In("list") && g.oneIn(3):
			args = append(args, g.option(d)[0])
		default:
			args = append(args, g.pick(extremeWords...))
		}
	}
	for d.Arity < 0 && !g.oneIn(2) {
		if d.Keys.Last == -1 {
			args = append(args, g.key(d), g.key(d))
		} else {
			args = append(args, g.option(d)...)
		}
	}
	return args
}

// commands returns a call, which may be inside a transaction or a script.
func (g extremeInputs) commands(d *descriptor.Descriptor) [][]string {
	call := g.call(d)
	switch {
	case g.oneIn(6) && d.Name != "quit": // which would leave EXEC without a reply
		return [][]string{{"MULTI"}, call, {"EXEC"}}
	case d.Route == descriptor.Keys && g.oneIn(4):
		script := fmt.Sprintf("redis.setresp(%d) return redis.pcall(unpack(ARGV))", 2+g.IntN(2))
		return [][]string{slices.Concat([]string{"EVAL", script, "1", call[1]}, call)}
	}
	return [][]string{call}
}

// luaCall returns a function and its arguments, separated by commas. Most have a plausible type.
func (g extremeInputs) luaCall(function string) string {
	library, _, _ := strings.Cut(function, ".")
	usual := [][]string{extremeNumbers, extremeStrings, extremeTables}[g.IntN(3)]
	switch library {
	case "string", "struct":
		usual = extremeStrings
	case "table":
		usual = extremeTables
	case "math", "bit":
		usual = extremeNumbers
	}
	call := []string{function}
	for range g.IntN(5) {
		if g.oneIn(5) {
			usual = extremeValues
		}
		call = append(call, g.pick(usual...))
		usual = [][]string{extremeNumbers, extremeNumbers, extremeStrings}[g.IntN(3)]
	}
	return strings.Join(call, ",")
}

// script returns a script that calls a Lua function several times, on the model or in the register.
func (g extremeInputs) script(function string) []string {
	text, key := extremePrelude, g.pick("lock", "absent")
	if g.oneIn(2) {
		text, key = text+"redis.call('incr',KEYS[1]) ", "{g}string"
	}
	for range 5 {
		text += "try(" + g.luaCall(function) + ") "
	}
	return []string{"EVAL", text + "return try(" + g.luaCall(function) + ")", "1", key, g.pick(extremeWords...)}
}
