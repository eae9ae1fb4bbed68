package commands

import (
	"strings"
	"testing"

	"redlock-proxy/redlock/keyspace"
)

// evalOnKeys runs a script on keys, whatever the model makes of it.
func evalOnKeys(keys *keyspace.Keys, text string, argv ...string) string {
	var c Command
	testEnv().Parse(&c, words(append([]string{"EVAL", text, "1", "g"}, argv...)), 0)
	return string(c.RunOn(scoped(keys), 2).Reply)
}

// A command may hash, compare or copy its arguments, so a loop over a long one could take minutes.
func TestLongArgumentsOfCommandsCountAsSteps(t *testing.T) {
	huge := strings.Repeat("x", 1<<20)
	for _, call := range []string{"'hget', 'g', ARGV[1]", "'zrank', 'g', 'a', ARGV[1]", "'exists', '{g}a', ARGV[2]"} {
		for passes, want := range map[string]string{"100": ":1\r\n", "200": "takes more than"} {
			text := "for pass = 1, " + passes + " do redis.pcall(" + call + ") end return 1"
			if got := evalOnKeys(keyspace.New([]byte("g"), nil), text, huge, "{g}"+huge); !strings.Contains(got, want) {
				t.Errorf("%s: got %.200q, want %q", text, got, want)
			}
		}
	}
}

// A large group allows a script more memory.
func TestStringRepIsNeverCutShort(t *testing.T) {
	keys := keyspace.New([]byte("g"), nil)
	evalOnKeys(keys, "redis.call('hset', 'g', 'f', ARGV[1])", strings.Repeat("x", 500_000))
	for count, want := range map[string]string{"2000000": ":2000000\r\n", "3000000": "needs more than", "1e300": "needs more than"} {
		if got := evalOnKeys(keys, "return #string.rep('x', ARGV[1])", count); !strings.Contains(got, want) {
			t.Errorf("%s bytes: got %q, want %q", count, got, want)
		}
	}
}
