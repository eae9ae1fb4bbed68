package redisson

import (
	"bytes"
	"testing"

	"github.com/tidwall/redcon"
)

const (
	thread  = "0b9f6c1e-52a7-4d3b-8e10-7c2f9a4d6e55:41"
	addHold = "redis.call('hincrby', KEYS[1], ARGV[2], 1)"
)

func command(line string) redcon.Command { return redcon.Command{Args: bytes.Fields([]byte(line))} }

func TestScriptsThatAreUnsafeToRepeat(t *testing.T) {
	const (
		dropHold = "redis.call('hincrby', KEYS[1], ARGV[2], -1)"
		lock     = "1 job 30000 " + thread
		permits  = "2 pool redisson_sc:{pool} 1"
	)
	for name, test := range map[string]struct {
		script, args string
		want         bool
	}{
		"acquire":                  {addHold, lock, true},
		"write lock":               {addHold, lock + ":write", true},
		"non-reentrant fair lock":  {"redis.call('hset', KEYS[1], ARGV[2], 1)", lock, true},
		"release without a marker": {dropHold, lock, true},
		"release with a marker":    {dropHold, "2 job redisson_unlock_latch:{job}:1 0 " + thread, false},
		"renewal":                  {"redis.call('pexpire', KEYS[1], ARGV[1])", lock, false},
		"another library's lock":   {addHold, "1 job 30000 me", false},
		"rate limiter":             {"return redis.call('decrby', KEYS[1], ARGV[1])", "1 rate 1", false},
		"semaphore acquire":        {"if free " + semaphoreAcquire, "1 pool 1", true},
		"semaphore release":        {"redis.call('incrby', KEYS[1], ARGV[1])", permits, true},
		"added permits":            {"redis.call('set', KEYS[1], value + ARGV[1])", permits, true},
		"initial permits":          {"redis.call('set', KEYS[1], ARGV[1])", permits, false},
		"renewal of a permit":      {"redis.call('incrby', KEYS[1], #expiredIds)", permits, false},
		"unknown script":           {"", lock, false},
	} {
		bySHA, byText := command("EVALSHA sha "+test.args), command("eval text "+test.args)
		byText.Args[1] = []byte(test.script)
		for _, cmd := range []redcon.Command{bySHA, byText} {
			if got := UnsafeToRepeat([]redcon.Command{cmd}, func([]byte) string { return test.script }); got != test.want {
				t.Errorf("%s by %s: got %v, want %v", name, cmd.Args[0], got, test.want)
			}
		}
	}
}

func TestBatchesThatAreUnsafeToRepeat(t *testing.T) {
	const acquire = "EVALSHA sha 1 job 30000 " + thread
	for lines, want := range map[[2]string]bool{
		{acquire, "WAIT 1 1000"}:        true,
		{acquire, "WAITAOF 1 0 1000"}:   true,
		{"PING", acquire}:               true,
		{"PING", "PING"}:                false,
		{acquire, "PEXPIRE other 2000"}: false,
		{"PEXPIRE other 2000", acquire}: false,
		{"EVALSHA", "WAIT 1 1000"}:      false,
	} {
		batch := []redcon.Command{command(lines[0]), command(lines[1])}
		if got := UnsafeToRepeat(batch, func([]byte) string { return addHold }); got != want {
			t.Errorf("%q: got %v, want %v", lines, got, want)
		}
	}
}

func TestScriptsOnHashLocks(t *testing.T) {
	const checkOwner = "redis.call('hexists', KEYS[1], ARGV[2])"
	for name, test := range map[string]struct {
		script, args       string
		isLock, isRedisson bool
	}{
		"acquire":                {checkOwner + addHold, "1 job 30000 " + thread, true, true},
		"forced unlock":          {"redis.call('del', KEYS[1])", "2 job redisson_lock__channel:{job} 0", true, true},
		"semaphore acquire":      {"if free " + semaphoreAcquire, "1 pool 1", true, true},
		"another library's lock": {"redis.call('HEXISTS', KEYS[1], ARGV[2])", "1 job 30000 me", true, false},
		"string lock":            {"redis.call('get', KEYS[1]) == ARGV[1]", "1 job " + thread, false, false},
		"counter":                {addHold, "1 hits 30000 me", false, false},
	} {
		isLock, isRedisson := Recognize(command("EVALSHA sha "+test.args).Args, func([]byte) string { return test.script })
		if isLock != test.isLock || isRedisson != test.isRedisson {
			t.Errorf("%s: got %v, %v; want %v, %v", name, isLock, isRedisson, test.isLock, test.isRedisson)
		}
	}
}
