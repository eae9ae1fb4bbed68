package lua

import (
	"strings"
	"testing"
)

func TestLibraryStaysWithinTheBudget(t *testing.T) {
	for script, want := range map[string]string{
		`('a'):rep(40):find(('a*'):rep(40) .. 'b')`:                                 "steps",
		`('a'):rep(40):match(('a?'):rep(40) .. ('a'):rep(40))`:                      "steps",
		`('a'):rep(1e5):gmatch('.-b')()`:                                            "steps",
		`('('):rep(1e5):find('%b()')`:                                               "steps",
		`('a'):rep(1e5):find('[' .. ('b'):rep(1e5) .. ']')`:                         "steps",
		`('a'):rep(1e5):find('(.*)%1b')`:                                            "steps",
		`('a'):rep(1e4):gsub('', ('%0'):rep(1e4))`:                                  "steps",
		`('a'):rep(1e4):gsub('.', ('b'):rep(1e4))`:                                  "memory",
		`('a'):find(('b*'):rep(1e4))`:                                               "repetitions",
		`local function f(s) return s:gsub('.', f) end f('a')`:                      "64",
		`local t = {table.sort} t[2] = t table.sort(t, table.sort)`:                 "more than",
		`local t = {('a'):rep(7000):byte(1, -1)} for i = 1, 9 do table.sort(t) end`: "steps",
		`local s = ('a'):rep(4e5) return string.format('%s%s%s%s', s, s, s, s)`:     "memory",
	} {
		got, _ := run("pcall(function() " + script + " end)")
		if !strings.HasPrefix(got, "refused: ") || !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want a refusal with %q", script, got, want)
		}
	}
}
