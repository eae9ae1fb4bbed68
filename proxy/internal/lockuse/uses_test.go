package lockuse_test

import (
	"fmt"
	"strings"
	"testing"
)

func twice(trace string) string { return trace + ";" + trace }

func TestSittingLeaders(t *testing.T) {
	const reset = "EVALSHA s 1 cron:primary %[1]s; > get cron:primary; > set cron:primary %[1]s EX 9"
	checkAdvice(t, []adviceCase{
		{"EXPIRE", "GET app:main_leader; EXPIRE app:main_leader 9", "app:main_leader"},
		{"SET XX", "SET scheduler:lease me XX EX 9", "scheduler:lease"},
		{"SET IFEQ", "SET shard:7:leaderElection me IFEQ me PX 9", "shard:*:leaderElection"},
		{"SET IFDEQ", "SET LEADER me IFDEQ 1f PX 9", "LEADER"},
		{"a record with a heartbeat", "EVALSHA s 1 leader; > get leader; > set leader me,1 EX 9", "leader"},
		{"followers that try to acquire", "SET leader b NX EX 9; GET leader; PEXPIRE leader 9", "leader"},
		{"named like a lock", "EXPIRE report:7:mutex 9", "report:*:mutex"},
		{"another name", "GET primary; EXPIRE primary 9", "possible primary"},
		{"the same value after a read", twice(fmt.Sprintf(reset, "me") + "; SET cron:primary b NX EX 9"), "cron:primary"},
		{"the same value with SETEX", twice("EVALSHA s 1 primary me; > get primary; > setex primary 9 me"), "primary"},
		{"the same value with IFEQ", twice("SET primary me PX 9 IFEQ me"), "primary"},
		{"the same value without a comparison", twice("SET primary me XX PX 9"), "possible primary"},

		{"a value that also changes", twice(fmt.Sprintf(reset, "a")) + ";" + fmt.Sprintf(reset, "b"), "possible cron:primary"},
		{"a full token bucket", twice("EVALSHA s 1 rate:7; > get rate:7; > setex rate:7 9 99"), "possible rate:*"},
		{"a sliding session", twice("GET session:7; EXPIRE session:7 9; SET session:8 v XX EX 9"), ""},
		{"a cache entry that is refreshed", twice("GET page; SET page v EX 9; EXPIRE page 9"), ""},
		{"an update without a TTL", "SET lease:7 v XX", ""},
		{"data with the word", "ZADD election:votes 1 a; EXPIRE election:votes 9; SET lease:7 v EX 9; EXPIRE lease:7 9", ""},
		{"words that only contain it", "EXPIRE leaderboard:7 9; EXPIRE release:7 9; EXPIRE selection:7 9", ""},
	})
}

func TestIdempotencyKeys(t *testing.T) {
	checkAdvice(t, []adviceCase{
		{"a result", "SET pay:1 running NX EX 9; SET pay:1 done EX 99; GET pay:1", "possible pay:*"},
		{"a result with SETEX", "SETNX pay:1 running; SETEX pay:1 99 done", "possible pay:*"},
		{"a failed request", "SET pay:1 running NX EX 9; SET pay:1 done; SET pay:2 running NX EX 9; DEL pay:2", "possible pay:*"},
		{"a pattern that matches other data", "SET pay:1 a NX EX 9; SET pay:1 b EX 9; SET pay:1:total 5", "possible pay:*"},
		{"a counter", "SET hits:1 0 NX EX 9; INCR hits:1", ""},
		{"no prefix for a lock", lock("lock:a") + "; SET lock:pay:1 a NX EX 9; SET lock:pay:1 b EX 9", "lock:a, possible lock:pay:*"},
	})
}

// fenced acquires a lock with a script that increments a counter, and releases it.
func fenced(key, counter string) string {
	return fmt.Sprintf("EVALSHA a 2 %[1]s %[2]s; > set %[1]s t NX PX 9; > incr %[2]s; EVALSHA r 1 %[1]s; > get %[1]s; > del %[1]s", key, counter)
}

func TestPrivateKeysMoveWithTheirLock(t *testing.T) {
	const (
		fairWaiter = "EVALSHA a 2 printer redisson_lock_queue:{printer}; > exists printer; > rpush redisson_lock_queue:{printer} b"
		fifo       = "EVALSHA a 4 {n}:q {n}:h {n}:seq {n}:fence; > get {n}:h; > incr {n}:seq; > zadd {n}:q 1 b; > exists {n}:h;" +
			"EVALSHA a 4 {n}:q {n}:h {n}:seq {n}:fence; > exists {n}:h; > incr {n}:fence; > zrem {n}:q b; > set {n}:h b PX 9; > lpush {n}:s:7 1;" +
			"BLPOP {n}:s:7 1; EVALSHA r 4 {n}:q {n}:h {n}:seq {n}:fence; > get {n}:h; > del {n}:h; > set {n}:rel:7 1 PX 9"
		indexed = "EVALSHA a 2 job:7 owner:8; > set job:7 t NX PX 9; > set owner:8 job:7 PX 9; DEL job:7"
	)
	checkAdvice(t, []adviceCase{
		{"a fencing counter", fenced("order:7", "fence:7") + "; GET fence:7; endless fence:8", "fence:*, order:*"},
		{"a shared counter", fenced("order:7", "fence"), "fence, order:*"},
		{"IDs that are words", fenced("lock:a", "fence:a") + ";" + fenced("lock:b", "fence:b"), "fence:*, lock:*"},
		{"a hash tag that is an ID", fenced("lock:{7}", "fence:{7}"), "fence:{*}, lock:{*}"},
		{"a hash tag that is also data", fenced("lock:{user:7}", "fence:{user:7}") + "; SET user:7 v", "fence:{user:*}, lock:{user:*}"},
		{"a possible lock", "EVALSHA a 2 once:7 n; > set once:7 t NX PX 9; > incr n", "possible n + once:*"},
		{"a fair lock", fairWaiter + "; EVALSHA a 2 printer redisson_lock_queue:{printer}; > exists printer; > hset printer a 1; > pexpire printer 9; DEL printer", "printer"},
		{"a fair lock that stays held", fairWaiter + "; endless redisson_lock_queue:{printer}; EVALSHA e 1 printer; > hexists printer a; > pexpire printer 9", "printer"},
		{"several keys under one hash tag", fifo, "n"},
		{"an index", indexed, "job:*, owner:*"},

		{"a counter that clients increment", fenced("order:7", "orders") + "; INCR orders", "possible order:* + orders"},
		{"a counter that another script increments", fenced("order:7", "orders") + "; EVALSHA x 1 orders; > incr orders", "possible order:* + orders"},
		{"a counter beside data", fenced("order:7", "n") + "; MULTI; GET n; SET page v; EXEC", "possible n + order:* + page"},
		{"a transaction", "MULTI; SET order:7 t NX PX 9; INCR orders; EXEC; DEL order:7", "possible order:* + orders"},
		{"a key that clients read", indexed + "; GET owner:8", "possible job:* + owner:*"},
		{"a queue of unique jobs", "EVALSHA a 2 lock:7 jobs; > set lock:7 t NX PX 9; > lpush jobs 7", "possible jobs + lock:*"},
		{"a queue that a scheduler fills", "EVALSHA a 2 cron:lock jobs; > set cron:lock t NX PX 9; > lpush jobs 7; BRPOP jobs 1", "possible cron:lock + jobs"},
		{"a queue that a worker drains", "EVALSHA a 2 work:lock jobs; > set work:lock t NX PX 9; > rpop jobs", "possible jobs + work:lock"},
		{"only the workers of a tagged queue", "EVALSHA a 2 {q}:wait {q}:active; > rpoplpush {q}:wait {q}:active; > set {q}:1:lock t PX 9;" +
			"EVALSHA r 2 {q}:wait {q}:active; > get {q}:1:lock; > del {q}:1:lock; > lrem {q}:active 1 1", "leave {q}:*:lock"},
	})
}

func TestPrivateKeyNamesItsLock(t *testing.T) {
	if locks := adviceFor(fenced("order:7", "fence:7")).Locks; len(locks) != 2 || !strings.Contains(locks[0].Reason, `"order:*"`) {
		t.Errorf("got %+v, want the lock in the counter's reason", locks)
	}
}
