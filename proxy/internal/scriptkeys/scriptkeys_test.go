package scriptkeys_test

import (
	"bytes"
	"strings"
	"testing"

	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/proxy/internal/scriptkeys"
)

// In want, ? is an unknown part and a final ... marks an incomplete list.
var cases = []struct{ name, script, want string }{
	{"token in KEYS", `return redis.call('get',KEYS[1])==KEYS[2] and redis.call('del',KEYS[1])`, "a"},
	{"prefix", "#!lua\nredis.call('SET','l:'..KEYS[1]..1,ARGV[1])", "l:a1"},
	{"format", `redis.call('del',string.format('%s:%s!',ARGV[1],KEYS[2]))`, "x:b!"},
	{"several keys", `redis.call('mset',KEYS[1],'v',ARGV[2],'v')`, "a y"},
	{"channel", `redis.call('publish',KEYS[1],'m') redis.call('spublish',KEYS[1],'m')`, ""},
	{"missing argument", `redis.call('get','l:'..ARGV[3])`, ""},
	{"reassignment", `local k=KEYS[1] k='l:'..k redis.call('get',k)`, "l:a"},
	{"shadowing", `local k='out' do local k='in' end redis.call('get',k)`, "out"},
	{"conditional assignment", `local k='p' if #ARGV>1 then k='q' end redis.call('get',k)`, "..."},
	{"assignment in a loop", `local k='p' for i=1,2 do redis.call('get',k) k='q' end`, "..."},
	{"assignment in a function", `local k='p' local function f() k='q' end f() redis.call('get',k)`, "..."},
	{"loop over KEYS", `for _,k in ipairs(KEYS) do redis.call('get','l:'..k) end`, "l:a l:b"},
	{"stored name", `redis.call('del','l:'..redis.call('lpop',KEYS[1]))`, "a l:?"},
	{"function and alias", `local r=redis.call local function n(k) return 'l:'..k end r('del',n(KEYS[1]),n('c'))`, "l:a l:c"},
	{"several results", `local function f() return 'p','q' end redis.call('del',f())`, "..."},
	{"pcall", `pcall(redis.call,'get','p') pcall(function() redis.call('get','q') end)`, "p q"},
	{"branch on an argument", `if ARGV[1]=='x' then redis.call('get','p') else redis.call('get','q') end`, "p"},
	{"early return", `if 'z'~=ARGV[1] then return 0 end redis.call('get','p')`, ""},
	{"modified KEYS", `table.remove(KEYS,1) redis.call('get',KEYS[1])`, "..."},
	{"unpacked values", `redis.call('rpush',KEYS[1],unpack(ARGV))`, "a"},
	{"unpacked keys", `redis.call('mset',KEYS[1],unpack(ARGV))`, "a ..."},
	{"computed command", `redis.call(ARGV[1],KEYS[1])`, "..."},
	{"function in a table", `local t={f=function(k) redis.call('get','l:'..k) end} t.f('c')`, "l:? ..."},
	{"redis.call in a table", `local t={redis.call} t[1]('get','p')`, "..."},
	{"recursion", `local function f(k) redis.call('get',k) f(k..k) end f('p')`, "p ..."},
	{"exponential calls", `local g=function() end ` + strings.Repeat(`local f=function() g() g() end local g=f `, 60) + `g()`, "..."},
	{"syntax error", `return (`, "..."},
}

func keysOfCall(text string) string {
	var found []string
	script := scriptkeys.Analyze([]byte(text), data.KeysOf)
	script.FindCommand(nil, nil, func([]byte, bool) bool { return true }) // it must not crash either
	if !script.EachKey(nil, bytes.Fields([]byte("a b")), bytes.Fields([]byte("x y")), func(key []byte) { found = append(found, string(key)) }) {
		found = append(found, "...")
	}
	return strings.ReplaceAll(strings.Join(found, " "), scriptkeys.Unknown, "?")
}

func TestEachKey(t *testing.T) {
	for _, tt := range cases {
		if got := keysOfCall(tt.script); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

// FuzzAnalyze checks that no script crashes the analysis or hides a key used before it.
func FuzzAnalyze(f *testing.F) {
	for _, tt := range cases {
		f.Add(tt.script)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got := keysOfCall("redis.call('get','first');" + text); got != "..." && !strings.HasPrefix(got, "first") {
			t.Errorf("got %q", got)
		}
	})
}

// The call has the keys a and b, and the arguments "0" and "".
func TestFindCommandFollowsConditions(t *testing.T) {
	const info = " redis.call('info') "
	when := func(condition string) string { return "if " + condition + " then" + info + "end " }
	for want, scripts := range map[bool][]string{
		false: {
			when("KEYS[3]"), when("#KEYS>2"), when("3<=#ARGV"), when("ARGV[3]"), when("not ARGV[2]"), when("ARGV[3]~=nil"),
			when("ARGV[2] and ARGV[2]~=''"), when("tonumber(ARGV[1])==1"), when("tonumber(ARGV[3])"), when("ARGV[1]==0"),
			when("redis.call('get','p') and KEYS[3]"), when("KEYS[3] or ARGV[3]"),
			"local DEBUG=false " + when("DEBUG"), "local n=tonumber(ARGV[3] or '0') " + when("n>0"),
			"local function f(k) " + when("k") + "end f(KEYS[3])",
			"if not KEYS[3] then return end" + info, "if KEYS[2] then else" + info + "end", "local v=KEYS[3] and" + info,
		},
		true: {
			when("KEYS[2]"), when("#KEYS>1"), when("ARGV[2]"), when("tonumber(ARGV[1])"), when("tonumber(ARGV[1])==0"),
			when("redis.call('get','p') or KEYS[3]"), when("not (redis.call('get','p') and KEYS[2])"), when("(redis.call('get','p') and nil)==false"),
			when("KEYS[3]") + info, when("KEYS[3]") + when("KEYS[2]"),
			"local on=false if redis.call('get','p') then on=true end " + when("on"),
			"local on=false for i=1,2 do " + when("on") + "on=true end",
			"local on=false local function f() on=true end f() " + when("on"),
			"local on,t=false,{} function t.f() " + when("on") + "end on=true t.f()",
			"local on,off=true,false local on,off=off,on " + when("off"),
			"table.insert(KEYS,'c') " + when("#KEYS>2"), "local KEYS={1,2,3} " + when("KEYS[3]"),
			"local function tonumber() return 1 end " + when("tonumber(ARGV[1])==1"),
			"local v=KEYS[1] " + strings.Repeat("local v=v and v ", 100) + when("v"),
			"local function r(...) return redis.call(...) end r('info')",
			"local function r(...) return redis.call(...) end local function s(n,...) return r(...) end s(1,'info')",
		},
	} {
		for _, text := range scripts {
			script := scriptkeys.Analyze([]byte(text), data.KeysOf)
			name := script.FindCommand(bytes.Fields([]byte("a b")), [][]byte{[]byte("0"), {}}, func(name []byte, _ bool) bool { return string(name) == "info" })
			if got := name != nil; got != want {
				t.Errorf("%.200s: got %v, want %v", text, got, want)
			}
		}
	}
}
