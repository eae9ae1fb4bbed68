package lockuse_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestALockBringsTheKeysOfItsHashTag(t *testing.T) {
	const renew = "EVALSHA s 1 store/{prod}/view me; > hexists store/{prod}/view me; > pexpire store/{prod}/view 9"
	checkAdvice(t, []adviceCase{
		{"an idle counter", renew + "; stored store/{prod}/term", "possible prod"},
		{"a counter that is only read", renew + "; GET store/{prod}/term", "possible prod"},
		{"a tag that is an ID", lock("lock:{7}") + "; stored fence:{7}", "possible fence:{*} + lock:*"},
		{"a possible lock", "ZADD {7}:slots 1 me; ZREM {7}:slots me; stored {7}:limit", "possible {*}:limit + {*}:slots"},
		{"a lock that is only named", "stored lock:{7}; stored fence:{7}", "possible fence:{*} + lock:*"},
		{"a key that cannot move", renew + "; huge store/{prod}/log", "leave store/{prod}/view"},
		{"another tag", renew + "; stored store/{test}/term", "store/{prod}/view"},
		{"two locks", lock("{a}:read") + ";" + lock("{a}:write"), "{a}:read, {a}:write"},
	})
	if set := adviceFor(lock("lock:{7}") + "; stored fence:{7}").Possible; len(set) != 1 || !strings.Contains(set[0][0].Reason, "hash tag") {
		t.Errorf("got %+v, want the hash tag as the counter's reason", set)
	}
}

func TestAHashTagThatIsAKeyPrefixTiesNothing(t *testing.T) {
	const (
		queue     = "LPUSH {app}:in 7; RPOPLPUSH {app}:in {app}:out;"
		limit     = "EVALSHA l 1 {app}:rate:#; > incr {app}:rate:#"
		semaphore = "EVALSHA s 2 {app}:slots {app}:holder:#; > zcard {app}:slots; > zadd {app}:slots 1 me; > set {app}:holder:# me"
	)
	times := func(n int, commands string) (trace string) { // "#" stands for an ID
		for i := range n {
			trace += strings.ReplaceAll(commands, "#", fmt.Sprint(i)) + ";"
		}
		return trace
	}
	data, cron := times(9, "stored {app}:user:#"), lock("{app}:cron")
	checkAdvice(t, []adviceCase{
		{"a job queue", queue + cron, "{app}:cron"},
		{"idle data", data + cron, "{app}:cron"},
		{"written data", times(9, "SET {app}:user:# v") + cron, "{app}:cron"},
		{"data that is too large", data + "huge {app}:log;" + cron, "{app}:cron"},
		{"possible locks", times(9, limit) + cron, "{app}:cron, possible {app}:rate:*"},
		{"a lock that is only named", data + "stored {app}:mutex", "unverified {app}:mutex"},
		{"a private key", data + fenced("{app}:order:7", "{app}:fence:7"), "{app}:fence:*, {app}:order:*"},
		{"a set", data + times(1, semaphore) + "PING", "possible {app}:holder:* + {app}:slots"},

		{"a few keys", times(8, "stored {app}:user:#") + cron, "possible app"},
		{"many locks", times(9, lock("{app}:order:#")) + "stored {app}:term", "possible app"},
		{"many holders", times(9, semaphore) + "stored {app}:term", "possible app"},
		{"a script with the queue", queue + cron + "; EVALSHA q 2 {app}:cron {app}:in", "leave {app}:cron"},
	})
}

func TestScriptsOnSeveralGroupsAreReported(t *testing.T) {
	const semaphore = "EVALSHA s 2 %[1]s %[2]s; > zcard %[1]s; > incr %[2]s; > zadd %[1]s 1 me"
	for _, tt := range []struct{ name, trace, want string }{
		{"a semaphore", fmt.Sprintf(semaphore, "slots:7", "ticket:7"), "slots:*,ticket:*"},
		{"a fencing counter", fenced("order:7", "fence:7"), "fence:*,order:*"},
		{"a transaction", "WATCH file:7; MULTI; HSET file:7 1 W; SADD files:1 7; EXEC", "file:*,files:*"},
		{"one hash tag", fmt.Sprintf(semaphore, "{s}:slots", "{s}:ticket"), ""},
		{"a key that is only declared", "EVALSHA s 2 slots spare; > zcard slots; > zadd slots 1 me", ""},
		{"several string locks", "EVALSHA s 2 a b; > exists a; > exists b; > set a t PX 9; > set b t PX 9; DEL a b", ""},
		{"a watchdog", "EVALSHA s 2 a b; > hexists a me; > pexpire a 9; > hexists b me; > pexpire b 9", ""},
		{"python-redis-lock", lock("lock:a") + "; EVALSHA s 2 lock:a lock-signal:a; > get lock:a; > lpush lock-signal:a 1; > del lock:a", ""},
		{"a set that is left", fmt.Sprintf(semaphore, "slots:7", "ticket:7") + "; huge slots:8", ""},
	} {
		if got := strings.Join(adviceFor(tt.trace).Spanning, ","); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
