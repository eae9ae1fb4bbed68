package e2e

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/go-redsync/redsync/v4"
	pool "github.com/go-redsync/redsync/v4/redis/goredis/v9"
	goredis "github.com/redis/go-redis/v9"

	"redlock-proxy/integration/internal/harness"
)

const adviseRelease = `if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end`

// adviseDuring returns what advise prints if its window covers exactly the given work.
func adviseDuring(t *testing.T, admin *harness.Conn, url string, work func()) string {
	t.Helper()
	advise, err := harness.Start(binary, []string{"advise", url, "--advise-window", "1h"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(advise.Kill)
	eventually(t, soon, func() error {
		if !strings.Contains(on(t, admin, "CLIENT", "LIST"), "flags=O") {
			return errors.New("advise has not started MONITOR: " + advise.Log())
		}
		return nil
	})
	work()
	advise.Signal(syscall.SIGINT)
	if code, err := advise.Wait(soon); code != 0 || err != nil {
		t.Fatalf("exit code %d, %v: %s", code, err, advise.Log())
	}
	return advise.Log()
}

// advisedKeys returns the value of --lock-keys in the advised steps, or "".
func advisedKeys(advice string) string {
	if match := regexp.MustCompile(`redlock-proxy .* --lock-keys '(.*)'`).FindStringSubmatch(advice); match != nil {
		return match[1]
	}
	return ""
}

func TestAdvise(t *testing.T) {
	r := startRedis(t)
	client := goredis.NewClient(&goredis.Options{Addr: r.Addr()})
	defer client.Close()
	locks := redsync.New(pool.NewPool(client))
	use := func(name string) {
		if m := patientMutex(locks, name); m.Lock() != nil {
			t.Fatal("no lock")
		} else if _, err := m.Unlock(); err != nil {
			t.Fatal(err)
		}
	}
	use("lock:report") // caches the script
	c := dial(t, r.Addr())
	expect(t, c, "+OK", "SET", "app:7:mutex", "secret", "PX", "600000")
	expect(t, c, "+OK", "MSET", "cache:1", "secret", "blocklist:1", "x", "clock:1", "x")
	expect(t, c, "+OK", "ACL", "SETUSER", "reader", "on", ">secret", "~*", "+monitor", "+scan", "+pttl", "+info", "+select", "+script|exists", "+client|list",
		"+eval", "+evalsha", "+type", "+strlen")
	out := adviseDuring(t, c, "redis://reader:secret@"+r.Addr(), func() {
		use("lock:report")
		use("lock:invoice")
		expect(t, c, "+OK", "SET", "cache:1", "secret")
	})
	order := `(?s): redsync\n.*Locks:.*"lock:\*".*Unverified.*"app:\*:mutex".*USER:PASSWORD.* --try-lock-keys 'lock:\*'\n.*move data\n.* --lock-keys 'lock:\*'\n.*move masters\n`
	if !regexp.MustCompile(order).MatchString(out) {
		t.Errorf("want %s in %s", order, out)
	}
	if regexp.MustCompile("secret|cache:|blocklist|clock").MatchString(out) {
		t.Errorf("it says too much: %s", out)
	}
	expect(t, c, "[]", "ACL", "LOG")

	expect(t, c, "+OK", "ACL", "SETUSER", "reader", "-monitor", "-client|list", "-eval", "-evalsha")
	code, out := runProxy(t, nil, "advise", "redis://reader:secret@"+r.Addr())
	if code != 0 || !regexp.MustCompile(`(?s)All advice is unverified.*not all keys were measured`).MatchString(out) || advisedKeys(out) != "app:*:mutex" {
		t.Errorf("without MONITOR, exit code %d: %s", code, out)
	}
}

func TestAdviseEndsItsWindow(t *testing.T) {
	r := startRedis(t)
	if code, out := runProxy(t, nil, "advise", r.Addr(), "--advise-window", "1s"); code != 0 || !strings.Contains(out, "No lock was found") {
		t.Errorf("exit code %d: %s", code, out)
	}
	c := dial(t, r.Addr())
	out := adviseDuring(t, c, r.Addr(), func() {
		expect(t, c, "+OK", "SET", "lock:1", "t", "NX")
		expect(t, c, "+PONG", "PING")                                     // the last command before the limit may be an incomplete script
		expect(t, c, "+OK", "SET", "large", strings.Repeat("\n", 11<<20)) // MONITOR shows each as two bytes
		expect(t, c, "+OK", "SET", "late-lock", "t", "NX")
	})
	if !strings.Contains(out, "ended early") || advisedKeys(out) != "lock:*" {
		t.Errorf("got %s", out)
	}
}

func TestAdviceCoversTheNextLockAndNoData(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	// In a name, "#" stands for a number and "$" for a session ID.
	fill := func(name string) string {
		id := fmt.Sprintf("%016x%016x", random.Uint64(), random.Uint64())
		return strings.NewReplacer("#", fmt.Sprint(random.IntN(1e6)), "$", id).Replace(name)
	}
	families := [][2]string{ // a lock, and data of the same application
		{"lock:order:#", "order:#"},
		{"PHPREDIS_SESSION:$_LOCK", "PHPREDIS_SESSION:$"},
		{":1:import_feed-lock-$", ":1:page"},
		{"shop:lock_order_#", "shop:order_#"},
		{"_oauth2_proxy-$.lock", "_oauth2_proxy-$"},
		{"user:#:lock:write", "user:#:name"},
		{"laravel_database_mailer#", "laravel_database_queues:default"},
	}
	backend := startRedis(t)
	direct := dialDB(t, backend, 2)
	advice := adviseDuring(t, direct, backend.Addr(), func() {
		for _, f := range families {
			key := fill(f[0])
			expect(t, direct, "+OK", "SET", key, "t", "NX", "EX", "600")
			expect(t, direct, "+OK", "SET", fill(f[1]), "v")
			expect(t, direct, ":1", "EVAL", adviseRelease, "1", key, "t")
		}
	})
	if regexp.MustCompile(`[0-9a-f]{16}`).MatchString(advice) {
		t.Errorf("the advice shows an ID: %s", advice)
	}
	through := dial(t, startProxy(t, startMasters(t, 3), "--data", backend.Addr(), "--lock-keys", advisedKeys(advice)).Addr)
	expect(t, through, "+OK", "SELECT", "2")
	for _, f := range families {
		lock, other := fill(f[0]), fill(f[1])
		expect(t, through, "+OK", "SET", lock, "t", "NX", "EX", "600")
		expect(t, through, "+OK", "SET", other, "new")
		expect(t, direct, ":0", "EXISTS", lock)
		expect(t, direct, `"new"`, "GET", other)
	}
}

func TestAdviceLeavesALockWithItsQueue(t *testing.T) {
	const take = "local id=redis.call('RPOPLPUSH',KEYS[1],KEYS[2]) if id then redis.call('SET',ARGV[1]..id..':lock',ARGV[2],'PX',600000) end return id"
	const lease = "local v=redis.call('GET',KEYS[1]) if v and v~=ARGV[1] then return 0 end redis.call('SET',KEYS[1],ARGV[1],'EX',600) return 1"
	work := func(c *harness.Conn) {
		for _, command := range [][]string{
			{"LPUSH", "jobs:mail:wait", "1"},
			{"EVAL", take, "2", "jobs:mail:wait", "jobs:mail:active", "jobs:mail:", "w1"},
			{"MULTI"},
			{"HSET", "tasks:timer:w1", "seen", "1"},
			{"EVAL", lease, "1", "tasks:timer-lock:default", "w1"},
			{"EXEC"},
			{"SET", "report:lock", "t", "NX", "EX", "600"},
			{"DEL", "report:lock"},
		} {
			if reply := on(t, c, command...); strings.HasPrefix(reply, "-") {
				t.Errorf("%q: %s", command, reply)
			}
		}
	}
	backend := startRedis(t)
	direct := dial(t, backend.Addr())
	advice := adviseDuring(t, direct, backend.Addr(), func() { work(direct) })
	offered := `(?s)Leave on the backend.*"jobs:mail:\*:lock".*"jobs:mail:wait": it is used like a job queue.*'report:lock,tasks:timer-lock:\*,tasks:timer:\*'`
	if !regexp.MustCompile(offered).MatchString(advice) || advisedKeys(advice) != "report:lock" || strings.Contains(advice, "Set 2") {
		t.Fatalf("got %s", advice)
	}
	work(dial(t, startProxy(t, startMasters(t, 3), "--data", backend.Addr(), "--lock-keys", advisedKeys(advice)).Addr))
}
