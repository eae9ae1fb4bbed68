package lua

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// secret is a host whose builtins return a string and a number that are not known.
type secret struct{ compared []string }

func (h *secret) Same(_ int, b []byte) (bool, error) {
	h.compared = append(h.compared, string(b))
	return false, nil
}

func (h *secret) Unlearnable(v Value) error { return errors.New("nobody knows " + string(v.Str)) }

var testGlobals = Globals(map[string]Value{
	"secret":   {Kind: KindUnknownString},
	"count":    {Kind: KindUnknownNumber},
	"lost":     {Kind: KindUnknownNumber, Str: []byte("it")},
	"struct":   Tab(StructLibrary()),
	"cjson":    Tab(JSONLibrary()),
	"cmsgpack": Tab(MessagePackLibrary()),
}, "os")

// run shows what a script returns with KEYS {"k"} and ARGV {"a", "5"}.
func run(text string) (shown string, h *secret) {
	script, err := Compile([]byte(text), testGlobals)
	if err != nil {
		return err.Error(), nil
	}
	h = new(secret)
	m := NewMachine(h)
	m.Start()
	v, err := m.Run(script, [][]byte{[]byte("k")}, [][]byte{[]byte("a"), []byte("5")})
	switch err {
	case nil:
		return show(&v), h
	case ErrThrown:
		return "throws " + show(&v), h
	case ErrRefused:
		return "refused: " + m.Refusal, h
	}
	return err.Error(), h
}

func show(v *Value) string {
	switch v.Kind {
	case KindTable:
		var items []string
		for _, item := range v.Table.Items() {
			items = append(items, show(&item))
		}
		return "{" + strings.Join(items, " ") + "}"
	case KindString:
		return fmt.Sprintf("%q", v.Str)
	case KindNumber:
		return fmt.Sprint(v.Num)
	case KindBoolean:
		return fmt.Sprint(v.Num != 0)
	}
	return v.typeName()
}

func TestScripts(t *testing.T) {
	for _, test := range []struct{ text, want string }{
		{`return KEYS[1] .. ARGV[1] .. 1.5 .. 2`, `"ka1.52"`},
		{`return ARGV[2] + 1`, `6`},
		{`return {1, 2, nil, 4}`, `{1 2}`},
		{`local t = {} for i = 3, 1, -1 do t[#t + 1] = i end return t`, `{3 2 1}`},
		{`local n = 0 for _, v in ipairs({1, 2, 3}) do if v == 3 then break end n = n + v end return n`, `3`},
		{`local function up() local n = 0 return function() n = n + 1 return n end end local f = up() f() return f()`, `2`},
		{`local function f(...) return select('#', ...), ... end return {f(7, 8)}`, `{2 7 8}`},
		{`local ok, e = pcall(error, 'x') return {ok, e}`, `{false "x"}`},
		{`return ('%5.1f|%s'):format(2.25, 'x')`, `"  2.2|x"`},
		{`return ('abc'):sub(-2) .. #'abc'`, `"bc3"`},
		{"\nerror('x')", `throws "user_script:2: x"`},
		{`return x`, `throws "user_script:1: Script attempted to access nonexistent global variable 'x'"`},
		{`x = 1`, `throws "user_script:1: Attempt to modify a readonly table"`},
		{`return 1 +`, `user_script:1: unexpected symbol near '<eof>'`},
		{`return os`, `refused: uses 'os', which is not supported`},
		{`while true do end`, `refused: takes more than 200000 steps`},
		{`pcall(function() while true do end end)`, `refused: takes more than 200000 steps`},
		{`return ('x'):rep(2^21)`, `refused: needs more than 1024 KiB of memory`},
		{strings.Repeat(" ", MaxScript+1), `is longer than 64 KiB`},
	} {
		if got, _ := run(test.text); got != test.want {
			t.Errorf("%.80s: got %s, want %s", test.text, got, test.want)
		}
	}
}

func TestUnknownValues(t *testing.T) {
	for _, test := range []struct{ text, want, compared string }{
		{`return secret == ARGV[1] or secret == 'b' or secret == 5`, "false", "[a b]"},
		{`return secret and type(secret) .. type(count)`, `"stringnumber"`, "[]"},
		{`return #secret`, ErrUnknown.Error(), "[]"},
		{`return pcall(function() return secret .. 'x' end)`, ErrUnknown.Error(), "[]"},
		{`if count > 1 then return 1 end`, ErrUnknown.Error(), "[]"},
		{`return struct.pack('s', secret)`, ErrUnknown.Error(), "[]"},
		{`return struct.pack('i', count)`, ErrUnknown.Error(), "[]"},
		{`return struct.unpack('s', secret)`, ErrUnknown.Error(), "[]"},
		{`return cjson.encode({secret})`, ErrUnknown.Error(), "[]"},
		{`return cjson.encode(count)`, ErrUnknown.Error(), "[]"},
		{`return cjson.decode(secret)`, ErrUnknown.Error(), "[]"},
		{`return cjson.null == secret`, "false", "[]"},
		{`return cmsgpack.pack({a = secret})`, ErrUnknown.Error(), "[]"},
		{`return cmsgpack.unpack(secret)`, ErrUnknown.Error(), "[]"},
		{`return lost + 1`, "nobody knows it", "[]"},
	} {
		got, h := run(test.text)
		if compared := fmt.Sprint(h.compared); got != test.want || compared != test.compared {
			t.Errorf("%s: got %s, compared with %s, want %s and %s", test.text, got, compared, test.want, test.compared)
		}
	}
}

func TestSymbolicRunsKnowNoArguments(t *testing.T) {
	for text, want := range map[string]string{
		`return 1`:                              "1",
		`if ARGV[1] then return 2 end return 3`: "2",
		`if type(ARGV[1]) == 'string' and ARGV[2] == ARGV[2] then return 4 end`: "4",
		`return ARGV[1] == ARGV[2]`: "",
		`return ARGV[1] == 'a'`:     "",
		`return #ARGV`:              "",
		`return ARGV[1] .. 'x'`:     "",
		`for i = 1, 2 do end`:       "",
	} {
		script, err := Compile([]byte(text), testGlobals)
		if err != nil {
			t.Fatal(err)
		}
		typeOf := func(_ *Func, args []Symbol) (Symbol, error) { return Known(Str([]byte(args[0].TypeName()))), nil }
		v, err := (&Symbolic{Call: typeOf}).Run(script)
		got := ""
		if err != ErrNotSymbolic {
			got = show(&v.Value)
		}
		if got != want {
			t.Errorf("%s: got %q (%v), want %q", text, got, err, want)
		}
	}
}
