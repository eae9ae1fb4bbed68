package commands

import (
	"testing"

	"redlock-proxy/resp"
)

func bulkOf(text string) string { return string(resp.AppendBulkString(nil, text)) }

func TestScriptsPassNumbersAsRedis8Does(t *testing.T) {
	for _, test := range []struct{ expression, want string }{
		{"1767560000.123 + 30", "1767560030.123"},
		{"1767560000000000000 + 30", "1767560000000000000"},
		{"0.1", "0.1"},
		{"0.1 + 0.2", "0.30000000000000004"},
		{"1e9", "1000000000"},
		{"2^63", "9223372036854776000"},
		{"1e-7", "1e-7"},
		{"tonumber('-0')", "0"},
		{"-1/0", "-inf"},
		{"0/0", "-nan"},
		{"-(0/0)", "nan"},
	} {
		script := "redis.call('set', KEYS[1], " + test.expression + ", 'PX', 30000) return redis.call('get', KEYS[1])"
		args := []string{"EVAL", script, "1", "k"}
		if got := free().run(t, testEnv(), 2, args...); got != bulkOf(test.want) {
			t.Errorf("%s in a string lock: got %q, want %q", test.expression, got, test.want)
		}
		if got := newStored("k").do(t, 2, args); got != bulkOf(test.want) {
			t.Errorf("%s in the register: got %q, want %q", test.expression, got, test.want)
		}
	}
}

func TestClientReleasesWithTheDeadlineThatAScriptComputed(t *testing.T) {
	const (
		acquire = "return redis.call('set', KEYS[1], tonumber(ARGV[1]) + 30, 'NX', 'EX', 30)"
		release = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0"
	)
	master, env := free(), testEnv()
	if got := master.run(t, env, 2, "EVAL", acquire, "1", "k", "1767560000.123"); got != "+OK\r\n" {
		t.Fatalf("acquire: got %q", got)
	}
	if got := master.run(t, env, 2, "EVAL", release, "1", "k", "1767560030.123"); got != ":1\r\n" {
		t.Errorf("release: got %q, want 1", got)
	}
}

func TestScriptsConvertNumbersInReplies(t *testing.T) {
	const score = "redis.call('zadd', KEYS[1], 1e17, 'm') "
	for _, test := range []struct{ script, want string }{
		{score + "return redis.call('zscore', KEYS[1], 'm')", bulkOf("100000000000000000")},
		{score + "return redis.call('zscan', KEYS[1], 0)[2][2]", bulkOf("100000000000000000")},
		{score + "redis.setresp(3) return redis.call('zrank', KEYS[1], 'm', 'withscore')", "*2\r\n:0\r\n,100000000000000000\r\n"},
		{"return {double = 1e-7}", ",1e-7\r\n"},
		// Lua's own conversions have 14 digits in every version of Redis.
		{"return 1767560030.123456 .. ''", bulkOf("1767560030.1235")},
		{"return cjson.encode(1e17)", bulkOf("1e+17")},
	} {
		if got := newStored("k").do(t, 3, []string{"EVAL", test.script, "1", "k"}); got != test.want {
			t.Errorf("%s: got %q, want %q", test.script, got, test.want)
		}
	}
}
