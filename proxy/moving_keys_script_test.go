package proxy

import "testing"

// whenNoHolder calls a script that runs a statement if no key begins with KEYS[1].
func whenNoHolder(statement string) string {
	return evalOf("if #redis.call('keys', KEYS[1] .. ':*') == 0 then "+statement+" end return 1", "1 lock:1")
}

func TestScriptThatCallsKeysAndAddsStopsTheMove(t *testing.T) {
	for name, call := range map[string]string{
		"string":           whenNoHolder("redis.call('set', KEYS[1] .. ':a', 1)"),
		"list":             whenNoHolder("redis.call('rpush', KEYS[1] .. ':a', 1)"),
		"by argument":      whenNoHolder("redis.call(ARGV[1], KEYS[1] .. ':a', 1)") + " SADD",
		"branch not taken": whenNoHolder("else redis.call('incr', KEYS[1])"),
	} {
		t.Run(name, func(t *testing.T) {
			s, dryRun := newCarrySite(t), serveDryRun(t)
			statusAfter(t, dryRun, call)
			wantInStatus(t, dryRun, "would be refused: 1.", "can call KEYS and add")
			s.exchange(call, ":1")
			s.refused(carryInChecked, "can call KEYS and add", "MASTERS FORCE")
			s.exchange(carryIn, arrived)
		})
	}
}

func TestCleanupScriptsDoNotStopTheMove(t *testing.T) {
	wantMovable(t,
		whenNoHolder("redis.call('del', KEYS[1]) redis.call('srem', 'lock:index', 1) redis.call('expire', 'lock:index', 9)"),
		whenNoHolder("redis.call('lpush', 'lock:signal', 1)"),
		whenNoHolder("if ARGV[1] == 'enter' then redis.call('set', KEYS[1], 1) end")+" count",
		evalOf("if ARGV[1] == 'count' then return #redis.call('keys', 'lock:*') end redis.call('set', KEYS[1], 1) return 1", "1 lock:2 enter"),
	)
}
