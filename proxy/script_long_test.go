package proxy

import (
	"strings"
	"testing"

	"redlock-proxy/proxy/internal/scriptkeys"
)

const longestScript = 64 << 10

// padded appends a comment to a script, so that it has size bytes. The result is quoted.
func padded(script string, size int) string {
	return `"` + script + " --" + strings.Repeat("x", size-len(script)-len(" --")) + `"`
}

// sendText sends a command whose text may be too long for an inline command, and checks the reply.
// The argument TEXT stands for the script.
func (c *testConn) sendText(quoted, want string, command ...string) {
	c.t.Helper()
	args := append([]string{}, command...)
	for i := range args {
		if args[i] == "TEXT" {
			args[i] = strings.Trim(quoted, `"`)
		}
	}
	if _, err := c.Write(encodeArgs(args...)); err != nil {
		c.t.Fatal(err)
	}
	c.want(want)
}

func TestLongLockScriptRuns(t *testing.T) {
	const acquire = "return redis.call('hsetnx', KEYS[1], 'owner', ARGV[1])"
	s := newCarrySite(t)
	s.exchange(carryInChecked, arrived)
	s.sendText(padded(acquire, longestScript), ":1", "EVAL", "TEXT", "1", "lock:a", "first")
	s.exchange("EVALSHA "+digestOf(padded(acquire, longestScript))+" 1 lock:a second", ":0", "HGET lock:a owner", "$5 first")
	s.backend.exchange("EXISTS lock:a", ":0")
	s.sendText(padded(acquire, longestScript+1), "-ERR redlock-proxy: this script is longer than 64 KiB; nothing was changed", "EVAL", "TEXT", "1", "lock:b", "first")
}

// The last release routes such a script by KEYS. Another side here would give its lock two holders.
func TestLongScriptIsRoutedByItsKeys(t *testing.T) {
	const acquire = "return redis.call('set', 'lock:' .. KEYS[1], 't', 'NX', 'PX', 60000)"
	s := newCarrySite(t)
	s.exchange(carryInChecked, arrived)
	s.exchange("EVAL "+padded(acquire, 16<<10)+" 1 short", "+OK", "EVAL "+padded(acquire, 16<<10+1)+" 1 long", "+OK")
	s.backend.exchange("EXISTS lock:short", ":0", "EXISTS lock:long", ":1")
}

func TestLongScriptKeepsNonLockKeysOffTheMasters(t *testing.T) {
	call := "EVAL " + padded(strings.Trim(countsDenials, `"`), 2*scriptkeys.MaxText) + " 1 lock:1"
	s := newCarrySite(t)
	s.exchange(call, ":1")
	s.refused(carryInChecked, `"denied:lock:*" is not`)
	s.exchange(carryIn, arrived)
	s.refused(call, "different servers")
}

// Parsing it would take tens of milliseconds, and the place of many lock scripts in their cache.
func TestLongScriptForTheBackendIsNotCompiled(t *testing.T) {
	_, s, addr := runData(t)
	script := padded("return redis.call('incr', KEYS[1])", 2*scriptkeys.MaxText)
	dial(t, addr).sendText(script, ":1", "EVAL", "TEXT", "1", "counter")
	if s.env.Scripts.Exists([]byte(digestOf(script))) {
		t.Error("the script is in the cache of the lock scripts")
	}
}

func TestLongScriptDoesNotStopTheMove(t *testing.T) {
	wantMovable(t, "EVAL "+padded("redis.call('hset', KEYS[1], 'f', 1) return 1", 2*scriptkeys.MaxText)+" 1 lock:1")
}

func TestLongScriptsThatWouldBeRefusedStopTheMove(t *testing.T) {
	const lists = "return #redis.call('keys', KEYS[1] .. '*')"
	for name, script := range map[string]string{
		"unsupported branch": padded("if redis.call('hget', KEYS[1], 'f') then redis.call('xlen', KEYS[1]) end return 0", 2*scriptkeys.MaxText),
		"too long":           padded("return 0", longestScript+1),
		"too long to keep":   padded("return 0", 4*longestScript),
		"too deep":           `"` + strings.Repeat("do ", 70) + lists + strings.Repeat(" end", 70) + `"`,
	} {
		t.Run(name, func(t *testing.T) {
			s, dryRun := newCarrySite(t), serveDryRun(t)
			for _, c := range []*testConn{s.testConn, dial(t, dryRun)} {
				c.sendText(script, "$40", "SCRIPT", "LOAD", "TEXT")
				c.want(digestOf(script))
				c.exchange("EVALSHA "+digestOf(script)+" 1 lock:1", ":0")
			}
			wantInStatus(t, dryRun, "would be refused: 1.")
			dial(t, dryRun).sendText(script, ":0", "EVAL", "TEXT", "1", "lock:1")
			wantInStatus(t, dryRun, "would be refused: 2.")
			s.refused(carryInChecked, "do not support", `on "lock:*"`)
		})
	}
}
