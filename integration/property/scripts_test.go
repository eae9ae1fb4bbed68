package property

import (
	"strings"
	"testing"
)

// Script behavior that the generator does not produce.
func TestScripts(t *testing.T) {
	addr := startProxies(t).proxyAddrs[0]
	t.Run("the key is derived from KEYS", func(t *testing.T) { // as in MediaWiki's lock manager
		c := dial(t, addr)
		const acquire = `local mode, name = KEYS[1]:match('(%u+):(%w+)$') return redis.call('hsetnx', name, mode, ARGV[1])`
		expect(t, c.do("EVAL", acquire, "1", "locks:EX:page", "first"), ":1")
		expect(t, c.do("EVAL", acquire, "1", "locks:EX:page", "second"), ":0")
		expect(t, c.do("HGET", "page", "EX"), `"first"`)
	})
	t.Run("a key is not declared", func(t *testing.T) {
		c := dial(t, addr)
		expect(t, c.do("EVAL", `redis.call('incr', KEYS[1]) return redis.call('incr', 'other')`, "1", "n"), ":1")
		expect(t, c.do("EXISTS", "n", "other"), ":2")
	})
	t.Run("a random token is new and is the one stored", func(t *testing.T) {
		c, seen := dial(t, addr), map[string]bool{}
		for _, write := range []string{"set", "set", "append", "append"} {
			token := c.do("EVAL", `local v = math.random() .. math.random() redis.call(ARGV[1], KEYS[1], v) return v`, "1", write, write)
			if expect(t, c.do("GETDEL", write), token.String()); seen[token.text] {
				t.Errorf("%v was drawn twice", token)
			}
			seen[token.text] = true
		}
	})
	t.Run("the version is that of INFO", func(t *testing.T) {
		c := dial(t, addr)
		for _, script := range []string{
			`return redis.REDIS_VERSION`,
			`local n = redis.REDIS_VERSION_NUM return ('%d.%d.%d'):format(n / 65536, n / 256 % 256, n % 256)`,
		} {
			if version := c.do("EVAL", script, "0"); !strings.Contains(c.do("INFO", "server").text, "redis_version:"+version.text+"\r") {
				t.Errorf("%s: got %v", script, version)
			}
		}
	})
	t.Run("stores and scans count against the step budget", func(t *testing.T) {
		c := dial(t, addr)
		expect(t, c.do("EVAL", `for i = 1, 1000 do redis.call('zadd', KEYS[1], i, i) end return 1`, "1", "z"), ":1")
		for _, args := range []string{`'zunionstore', 'z', 1, 'z'`, `'zscan', 'z', 0, 'match', '*x'`} {
			expect(t, c.do("EVAL", `for i = 1, 500 do redis.call(`+args+`) end`, "1", "z"), "-ERR redlock-proxy: this script takes more than")
		}
	})
}

func expect(t *testing.T, got reply, prefix string) {
	t.Helper()
	if !strings.HasPrefix(got.String(), prefix) {
		t.Errorf("got %v, want %s", got, prefix)
	}
}
