package lockuse_test

import (
	"strings"
	"testing"
)

type adviceCase struct{ name, trace, want string }

func checkAdvice(t *testing.T, cases []adviceCase) {
	t.Helper()
	for _, tt := range cases {
		if got := advise(tt.trace); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestPatternsWidenToALockPrefix(t *testing.T) {
	checkAdvice(t, []adviceCase{
		{"ShedLock", lock("job-lock:default:poll") + "; SET user:7 v", "job-lock:*"},
		{"an ID", lock("lock:order-17"), "lock:*"},
		{"dots", lock("tasks.lock.report"), "tasks.lock.*"},
		{"the last segment", lock("shop:lock_report"), "shop:lock_*"},
		{"other segments stay whole", lock("lock-service:report"), "lock-service:*"},
		{"a held sibling", lock("lock:poll") + "; stored lock:nightly", "lock:*"},
		{"word IDs before the prefix", lock("user:alice:lock:write") + ";" + lock("user:bob:lock:write"), "user:*:lock:*"},
		{"a hash tag after the prefix", lock("lock:{report}"), "lock:*"},
		{"a companion", lock("lock:a") + "; EVALSHA s 2 lock:a lock-signal:a; > get lock:a; > lpush lock-signal:a 1; > del lock:a", "lock:*"},
		{"a longer prefix avoids data", lock("lock:jobs:poll") + "; INCR lock:count", "lock:jobs:*, possible lock:count"},

		{"an ordinary prefix", lock("jobs:poll:lock") + ";" + lock("clock:tick"), "clock:tick, jobs:poll:lock"},
		{"a prefix inside a hash tag", lock("{lock:a}"), "{lock:a}"},
		{"only a name", "stored lock:poll", "unverified lock:poll"},
		{"idle data", lock("lock:poll") + "; endless lock:settings", "lock:poll, unverified lock:settings"},
		{"data that is only read", lock("lock:poll") + "; GET lock:settings", "lock:poll, unverified lock:settings"},
		{"a collection that is only read", lock("lock:poll") + "; HGETALL lock:settings", "lock:poll, unverified lock:settings"},
		{"an unsupported command", lock("lock:poll") + "; XLEN lock:events", "lock:poll, leave lock:events"},
		{"a lock in a field", lock("lock:poll") + "; HSETNX lock:all:jobs a 1; HDEL lock:all:jobs a", "lock:poll, possible lock:all:jobs"},
		{"an inseparable sibling", lock("lock:a") + ";" + lock("lock:b") + "; EVALSHA s 2 lock:b page", "lock:a, possible lock:b + page"},
		{"a partner outside the prefix", lock("lock:a") + ";" + lock("owner:a") + "; EVALSHA s 2 lock:a owner:a", "lock:a, owner:a"},
	})
}

func TestWidenedPatternNamesItsIdleKeys(t *testing.T) {
	locks := adviceFor(lock("lock:poll") + "; stored lock:parcel:1; stored lock:parcel:2; stored other").Locks
	if want := `check that ["lock:parcel:*"] are locks too`; len(locks) != 1 || !strings.HasSuffix(locks[0].Reason, want) {
		t.Errorf("got %+v, want a reason that ends with %s", locks, want)
	}
}

func TestLocksBesideDataAreOnlyOffered(t *testing.T) {
	checkAdvice(t, []adviceCase{
		{"a field beside data", "HSETNX results report 1; HSET results job x; HDEL results report", "possible results"},
		{"a field named like a lock", "HSETNX results lock.report 1; HSET results job x", "possible results"},
		{"a field with a default", "HSETNX job:1 created 1; HSET job:1 state x; HDEL job:1 state; DEL job:1", "possible job:*"},
		{"never released", "EVALSHA s 2 sweep active; > exists sweep; > setex sweep 1 1; > lrange active 0 -1", "possible active + sweep"},
		{"only renewed", "EVALSHA s 2 leader stats; > get leader; > pexpire leader 9; > hset stats seen 1", "possible leader + stats"},
		{"renewed by overwriting", lock("leader") + "; SET leader t EX 9", "possible leader"},
		{"the proxy's own keys", "SET redlock-proxy:wait 1; DEL redlock-proxy:wait; stored redlock-proxy:wait", ""},
		{"too few arguments", "HSETNX a; HDEL b; HDEL; WATCH; GET", ""},
	})
}

func TestOwnerCheckInATransaction(t *testing.T) {
	checkAdvice(t, []adviceCase{
		{"release", "SET order:7 t NX EX 9; WATCH order:7; GET order:7; MULTI; DEL order:7; EXEC", "order:*"},
		{"extension", "WATCH leader; GET leader; MULTI; PEXPIRE leader 9; EXEC", "leader"},
		{"a script", "MULTI; EVALSHA s 1 leader t; > get leader; > del leader; EXEC", "leader"},
		{"a read before WATCH", "GET a; WATCH a; MULTI; DEL a; EXEC", ""},
		{"a read after MULTI", "WATCH a; MULTI; GET a; DEL a; EXEC", ""},
		{"another client's read", "WATCH a; b@0 GET a; MULTI; DEL a; EXEC", ""},
		{"an earlier transaction's read", "WATCH a; GET a; UNWATCH; WATCH a; MULTI; DEL a; EXEC", ""},
		{"an update of data", "WATCH cart; GET cart; MULTI; SET cart v; EXPIRE cart 9; EXEC; DEL cart", "possible cart"},
		{"data that is consumed", "SET code:1 v EX 9; WATCH code:1; GET code:1; MULTI; DEL code:1; EXEC", "possible code:*"},
		{"a queue", "WATCH due; ZSCORE due 1; MULTI; ZREM due 1; EXEC", ""},
	})
}
