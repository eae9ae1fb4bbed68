package proxy

import (
	"fmt"
	"strings"
	"testing"

	"redlock-proxy/proxy/internal/data"
)

const takeJob = `"redis.call('rpush',KEYS[1],1) return redis.call('set',ARGV[1]..':lock','t','PX',600000)"`

// trialCases are commands, and the reason why --lock-keys '*:lock' --data-keys 'bull:*' refuses them.
var trialCases = []struct{ commands, reason string }{
	{"SET a:lock t NX EX 600;GET page;DEL a:lock page", ""},
	{"MULTI;SET a:lock t NX EX 600;PING;TIME;EXEC;MULTI;SET page v;EXEC", ""},
	{"WATCH page;UNWATCH;WATCH a:lock;GET page;MULTI;DEL a:lock;EXEC", ""},
	{"EVAL " + takeJob + " 1 bull:active bull:1", ""},
	{"HSET h:lock u 1;HGET h:lock u;EVAL " + hashRelease + " 1 h:lock u;EVAL " + zsetAcquire + " 1 z:lock t", ""},
	{"MSET b:17:lock t page:17 v", `"b:*:lock" is a lock and "page:*" is not (1)`},
	{"MULTI;HSET worker seen 1;EXPIRE c:lock 600;EXEC", `"c:lock" is a lock and "worker" is not (1)`},
	{"MULTI;DEL d:lock page;EXEC", `"d:lock" is a lock and "page" is not (1)`},
	{"WATCH e:lock;MULTI;SET page v;EXEC", `"e:lock" is a lock and "page" is not (1)`},
	{"EVALSHA " + digestOf(takeJob) + " 1 q:active q:17", `"q:*:lock" is a lock and "q:active" is not (1)`},
	{`EVAL "return redis.call('xadd',KEYS[1],'*','a',1)" 1 g:lock`, `EVAL on "g:lock" is rejected on lock keys (1)`},
	{"XADD f:lock * a 1", `XADD on "f:lock" is not supported on lock keys (1)`},
}

func TestTheDryRunPredictsRefusals(t *testing.T) {
	_, addr := serveData(t, withKeys(t, data.Config{TryLockKeys: []string{"*:lock"}, DataKeys: []string{"bull:*"}}))
	refused := 0
	for _, tt := range trialCases {
		if tt.reason != "" {
			refused++
		}
		status := statusAfter(t, addr, strings.Split(tt.commands, ";")...)
		if !strings.Contains(status, fmt.Sprintf("would be refused: %d.", refused)) || !strings.Contains(status, tt.reason) {
			t.Fatalf("%s: want %d refusals and %q in %s", tt.commands, refused, tt.reason, status)
		}
	}
}

func TestThePredictedRefusalsHappen(t *testing.T) {
	_, addr := serveData(t, withKeys(t, data.Config{LockKeys: []string{"*:lock"}, DataKeys: []string{"bull:*"}}))
	for _, tt := range trialCases {
		if replies := sayAll(t, addr, strings.Split(tt.commands, ";")...); strings.Contains(replies, "-ERR") != (tt.reason != "") {
			t.Errorf("%s: %s", tt.commands, replies)
		}
	}
}

func TestTheDryRunShowsMovesAndChangesNoRoute(t *testing.T) {
	redis, addr := serveData(t, withKeys(t, data.Config{LockKeys: []string{"old:*", "both:*"}, TryLockKeys: []string{"new:*", "both:*"}}))
	status := statusAfter(t, addr, "SET new:1 t NX EX 600", "SET new:2 t NX EX 600", "SET old:1 t NX EX 600", "SET both:1 t NX EX 600", "SET page v")
	const want = "+Commands that would be refused: 0.\r\n+Commands that would move to the masters: 2.\r\n+  new:* (2)\r\n" +
		"+Commands that would move to the data backend and lose their protection: 1.\r\n+  old:* (1)\r\n"
	if !strings.Contains(status, want) {
		t.Error(status)
	}
	dial(t, redis.Addr).exchange("EXISTS new:1 new:2 page", ":3", "EXISTS old:1 both:1", ":0")
}
