package integration

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/go-redsync/redsync/v4"
	pool "github.com/go-redsync/redsync/v4/redis/goredis/v9"
	goredis "github.com/redis/go-redis/v9"
)

// TestAdvise: it finds locks that are in use, tells no token, and the flags that it prints
// protect them.
func TestAdvise(t *testing.T) {
	r := startRedis(t)
	client := goredis.NewClient(&goredis.Options{Addr: r.Addr()})
	defer client.Close()
	locks := redsync.New(pool.NewPool(client))
	for _, name := range []string{"lock:report", "lock:invoice"} {
		if m := locks.NewMutex(name); m.Lock() != nil {
			t.Fatal("no lock")
		} else if _, err := m.Unlock(); err != nil { // which makes its script known
			t.Fatal(err)
		}
	}
	c := dial(t, r.Addr())
	expect(t, c, "+OK", "SET", "lock:report", "secret", "PX", "60000")
	expect(t, c, "+OK", "SET", "app:7:mutex", "secret", "PX", "60000")
	expect(t, c, "+OK", "MSET", "cache:1", "secret", "blocklist:1", "x", "clock:1", "x")
	expect(t, c, "+OK", "CONFIG", "RESETSTAT")
	expect(t, c, "+OK", "CONFIG", "SET", "requirepass", "secret")
	expect(t, c, "+OK", "AUTH", "secret")
	out, err := exec.Command(binary, "advise", "redis://:secret@"+r.Addr()).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, want := range []string{": redsync\n", "\"lock:*\"", " --lock-keys '*:mutex,lock:*'\n"} {
		if !strings.Contains(string(out), want) {
			t.Errorf("%q is missing in %s", want, out)
		}
	}
	if strings.Contains(string(out), "secret") || strings.Contains(string(out), "cache:1") {
		t.Errorf("it says too much: %s", out)
	}
	stats, err := c.Do("INFO", "commandstats")
	if err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"set", "del", "get", "eval", "keys", "monitor"} {
		if strings.Contains(stats, "cmdstat_"+command+":") {
			t.Errorf("it has sent %s: %s", command, stats)
		}
	}
	_, flags, _ := strings.Cut(string(out), "redis-3:6379 ")
	p := startProxy(t, startMasters(t, 3), strings.Fields(strings.NewReplacer("'", "", "PASSWORD", "secret").Replace(flags))...)
	through := dial(t, p.Addr)
	expect(t, through, `"secret"`, "GET", "cache:1")
	expect(t, through, "+OK", "SET", "lock:new", "token", "NX", "PX", "60000")
	expect(t, c, ":0", "EXISTS", "lock:new")
}
