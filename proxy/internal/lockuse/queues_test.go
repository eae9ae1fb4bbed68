package lockuse_test

import (
	"slices"
	"strings"
	"testing"
)

const jobJSON = `{"class":"Mail","args":[7]}`

// These traces have the commands of each kind of queue, under names that no library uses.
func TestJobQueuesAreRecognizedByTheirCommands(t *testing.T) {
	const pickle = "\x80\x04\x95+\x00\x00\x00\x00\x00\x00\x00}\x94(\x8c\x01t\x94N\x8c\x01f\x94\x8c\x04mail\x94\x8c\x01a\x94K\x07\x86\x94u."
	for _, tt := range []struct{ name, trace, left string }{
		{"messages in a list", "EVALSHA s 2 a:ready a:bell; > rpush a:ready " + jobJSON + "; > rpush a:bell 1; EVALSHA p 2 a:ready a:taken; > lpop a:ready; > zadd a:taken 9 x", "a:ready"},
		{"messages in a sorted set", "ZADD later 9 " + jobJSON + "; EVALSHA s 1 later; > zrangebyscore later -inf 9; > zrem later " + jobJSON, "later"},
		{"long messages", "EVALSHA s 2 u:7 todo; > set u:7 t NX PX 9; > lpush todo " + strings.Repeat("x", 200) + "; BRPOP todo 1", "u:*"},
		{"a hash field for each job", "EVALSHA s 1 a; > hset a:msgs 17 " + jobJSON + "; > rpush a:ids 17; EVALSHA p 1 a; > lpop a:ids; > sadd a:acks 17", "a:ids"},
		{"a hash for each job", "EVALSHA s 1 a; > set a:once:17 1 NX; > hmset a:item:17 id 17 data " + jobJSON + "; > zadd a:line 1 17;" +
			"EVALSHA p 1 a; > zpopmin a:line; > del a:once:17", "a:once:*"},
		{"a string for each job", "MULTI; PSETEX a:item:17 9 " + pickle + "; ZADD a:line 1 17; EXEC; ZRANGEBYSCORE a:line -inf 9;" +
			"WATCH a:busy:17; MULTI; PSETEX a:busy:17 9 1; EXEC; MULTI; ZREM a:line 17; DEL a:busy:17 a:item:17; EXEC", "a:busy:*"},
		{"a list of taken jobs", "LPUSH a:in 17; EVALSHA s 2 a:in a:out; > rpoplpush a:in a:out; > set a:17:lock t PX 9", "a:*:lock"},
		{"a blocking move", "BLMOVE a:in a:out RIGHT LEFT 1; SET a:17:lock t NX PX 9; EVALSHA r 1 a:out; > get a:17:lock; > del a:17:lock; > lrem a:out 1 17", "a:*:lock"},
	} {
		wantQueueLeft(t, tt.name, tt.trace, tt.left, "job queue")
	}
}

// These traces are idle or incomplete, so only a name shows the queue.
func TestLibrariesAreRecognizedByTheirKeyNames(t *testing.T) {
	guards := func(key string) string {
		return "EVALSHA s 2 guard:lock " + key + "; > set guard:lock t NX PX 9; > exists " + key
	}
	for _, tt := range []struct{ library, trace, left string }{
		{"Bull", "stored bull:mail:17:lock", "bull:mail:*:lock"},
		{"Bull", "stored shop:mail:stalled-check; EVALSHA e 1 shop:mail:17:lock; > get shop:mail:17:lock; > pexpire shop:mail:17:lock 9", "shop:mail:*:lock"},
		{"Bee-Queue", "EVALSHA s 2 shop:mail:stallBlock shop:mail:active; > set shop:mail:stallBlock 1 PX 9 NX; > lrange shop:mail:active 0 -1", "shop:mail:stallBlock"},
		{"GroupMQ", guards("groupmq:mail:processing"), "guard:lock"},
		{"Sidekiq", guards("queues"), "guard:lock"},
		{"Sidekiq", "EVALSHA s 1 schedule; > zrangebyscore schedule -inf 9; > zadd schedule 1 x", "schedule"},
		{"Resque", guards("resque:queue:mail"), "guard:lock"},
		{"RQ", guards("rq:job:17"), "guard:lock"},
		{"Celery", "WATCH unacked; MULTI; HSET unacked 17 x; ZADD unacked_index 9 17; EXEC", "unacked"},
		{"Dramatiq", "EVALSHA s 1 shop; > zadd shop:__heartbeats__ 9 17; > lpop shop:default", "shop:__heartbeats__"},
		{"arq", "WATCH arq:in-progress:17; MULTI; PSETEX arq:in-progress:17 9 1; EXEC; DEL arq:in-progress:17", "arq:in-progress:*"},
		{"asynq", lock("asynq:{default}:unique:17"), "asynq:{default}:unique:*"},
		{"Laravel", guards("shop_queues:{default}:reserved"), "guard:lock"},
		{"Huey", "HSETNX huey.results.shop shop.lock.report 1; HDEL huey.results.shop shop.lock.report", "huey.results.shop"},
		{"sidekiq-unique-jobs", lock("uniquejobs:0cc175b9c0f1b6a831c399e269772661"), "uniquejobs:*"},
		{"sidekiq-unique-jobs", "stored shop:uniquejobs:0cc175b9c0f1b6a831c399e269772661:LOCKED", "shop:uniquejobs:*:LOCKED"},
		{"asgi-idempotency-header", "SADD idempotency-key-keys 17; SREM idempotency-key-keys 17", "idempotency-key-keys"},
	} {
		wantQueueLeft(t, tt.library, tt.trace, tt.left, tt.library)
	}
}

// wantQueueLeft checks that a trace adds no offer to that of a separate lock, and that one of its patterns is left.
func wantQueueLeft(t *testing.T, name, trace, left, reason string) {
	t.Helper()
	advice := adviceFor(trace + ";" + lock("report"))
	if offered := advice.Offered(); !slices.Equal(offered, []string{"report"}) {
		t.Errorf("%s: offered %q, want only the separate lock", name, offered)
	}
	for _, f := range advice.Inseparable {
		if f.Pattern == left && strings.Contains(f.Reason, reason) {
			return
		}
	}
	t.Errorf("%s: left %+v, want %q because of %q", name, advice.Inseparable, left, reason)
}

func TestLocksThatResembleQueuesAreStillOffered(t *testing.T) {
	const holder = `{"host":"web","pid":7}`
	checkAdvice(t, []adviceCase{
		{"the locks of Celery", lock("unacked_mutex") + "; stored unacked; stored unacked_index", "unacked_mutex"},
		{"the locks of RQ", lock("rq:clean_registries:default") + "; stored rq:queue:default", "rq:clean_registries:default"},
		{"a lock with a queue's name", lock("schedule"), "schedule"},
		{"a lock beside Bull's prefix", "stored shop:mail:stalled-check;" + lock("shop:report"), "shop:report"},
		{"a key like Bull's, but without a queue's name", "stored shop:stalled-check;" + lock("shop:report"), "shop:report"},
		{"permits that move back", "RPUSH free a; EVALSHA a 3 free used at; > rpoplpush free used; > zadd at 9 a; RPOPLPUSH used free", "possible at + free + used"},
		{"permits that are pushed back", "EVALSHA a 3 free used at; > rpoplpush free used; > zadd at 9 a; LREM used 1 a; LPUSH free a", "possible at + free + used"},
		{"holders with details", "EVALSHA a 2 slots info; > zrangebyscore slots 0 9; > zcard slots; > zadd slots 9 a; > hset info a " + holder, "possible info + slots"},
		{"waiters with details", "EVALSHA a 2 door line; > set door t NX PX 9; > rpush line " + holder + "; EVALSHA r 2 door line; > get door; > del door; > lpop line", "door, line"},
		{"a signal with details", "SET door:7 t NX PX 9; EVALSHA r 2 door:7 bell:7; > get door:7; > del door:7; > rpush bell:7 " + holder + "; > expire bell:7 9; BLPOP bell:7 1",
			"possible bell:* + door:*"},
	})
}

func TestDataKeysCoverAQueueWithAHashTag(t *testing.T) {
	const trace = "LPUSH {q}:in 17; EVALSHA s 2 {q}:in {q}:out; > rpoplpush {q}:in {q}:out; > set {q}:17:lock t PX 9"
	if got, want := strings.Join(adviceFor(trace).DataKeys, ","), "{q}:*:lock,{q}:in,{q}:out"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
