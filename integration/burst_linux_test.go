package integration

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// burstKinds are commands in the notation of commandKind, without replies.
var burstKinds = map[string]string{
	"acquire":      "SET @ mine NX PX $ttl",
	"cycle":        "SET @ mine NX PX $ttl; EVAL $release 1 @ mine",
	"hash":         "EVAL $hold 1 @ $ttl mine",
	"rate-limit":   "EVAL $limit 1 @ $ttl",
	"one-counter":  "INCR hits",
	"two-locks":    "EVAL $both 2 @ @:b $ttl",
	"counted-lock": "EVAL $count 2 @ @:n $ttl",
	"fenced":       "REDLOCK LOCK @ mine $ttl",
	"queued":       "REDLOCK LOCK @ mine $ttl WAIT 20000",
	"multi":        "MULTI; SETNX @ mine; PEXPIRE @ $ttl; EXEC",
	"mget":         "MGET @ @:b @:c @:d",
	"blpop":        "RPUSH @ a; BLPOP @ 20",
	"publish":      "PUBLISH @ released",
	"database":     "SELECT 5; SET @ mine NX PX $ttl",
}

// fixedDeadline lets a reply wait for a whole burst.
type fixedDeadline struct{ net.Conn }

func (fixedDeadline) SetReadDeadline(time.Time) error  { return nil }
func (fixedDeadline) SetWriteDeadline(time.Time) error { return nil }

// burst sends n commands of a kind over new connections, and expects no error. It calls
// meanwhile when they are under way.
func burst(t *testing.T, p *harness.Proxy, kind string, n, connections int, meanwhile func(replies *atomic.Int64)) {
	conns := make([]*harness.Conn, connections)
	for i := range conns {
		conns[i] = dial(t, p.Addr)
		on(t, conns[i], "PING")
		if err := conns[i].SetDeadline(time.Now().Add(5 * time.Minute)); err != nil {
			t.Fatal(err)
		}
		conns[i] = harness.NewConn(fixedDeadline{conns[i].Conn})
	}
	steps := func(i int) []step {
		return (&kindClient{key: fmt.Sprint("lock:", kind, ":", i), ttl: time.Minute}).parse(burstKinds[kind])
	}
	var sending, reading sync.WaitGroup
	var replies atomic.Int64
	var report sync.Once
	fail := func(reply string, err error) { report.Do(func() { t.Errorf("got %s, %v", reply, err) }) }
	if connections > 1 {
		p.Signal(syscall.SIGSTOP) // so that the commands arrive together
	}
	each := n / connections
	for i, c := range conns {
		sending.Go(func() {
			for k := range each {
				for _, s := range steps(i*each + k) {
					c.Queue(s.args...)
				}
			}
			if err := c.Flush(); err != nil {
				fail("", err)
			}
		})
		reading.Go(func() {
			for range each * len(steps(0)) {
				if reply, err := c.Read(); err != nil || strings.HasPrefix(reply, "-") {
					fail(reply, err)
				}
				replies.Add(1)
			}
		})
	}
	if connections > 1 {
		sending.Wait()
		p.Thaw()
	}
	if meanwhile != nil {
		meanwhile(&replies)
	}
	reading.Wait()
	sending.Wait()
}

func forEachBurst(t *testing.T, n int, test func(t *testing.T, kind string, connections int)) {
	for kind := range burstKinds {
		for _, connections := range []int{1, n} {
			t.Run(fmt.Sprint(kind, " on ", connections), func(t *testing.T) { test(t, kind, connections) })
		}
	}
}

func TestBurstOfFirstCommandsGivesNoError(t *testing.T) {
	for _, kind := range []string{"hash", "publish"} {
		t.Run(kind, func(t *testing.T) { burst(t, startProxy(t, startMasters(t, 3)), kind, 7500, 2500, nil) })
	}
}

// Each burst meets a stall of the masters, a pause of the proxy and the loss of a master.
func TestLargeBurstsOnlyDelayCommands(t *testing.T) {
	const n, pause = 10000, 500 * time.Millisecond
	forEachBurst(t, n, func(t *testing.T, kind string, connections int) {
		m := startMasters(t, 3)
		p := startProxy(t, m, "--maxclients", "11000")
		burst(t, p, kind, n, connections, func(*atomic.Int64) {
			time.Sleep(pause / 10)
			m.whileFrozen(func() { time.Sleep(pause) })
			time.Sleep(pause / 5)
			p.Signal(syscall.SIGSTOP)
			time.Sleep(pause)
			p.Thaw()
			time.Sleep(pause / 5)
			m[0].Kill()
		})
	})
}

func TestBurstsOnSlowDisksOnlyDelayCommands(t *testing.T) {
	const n = 600
	for _, kind := range []string{"cycle", "hash", "one-counter", "two-locks", "counted-lock", "fenced", "multi"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			s := startSlowSite(t)
			fsyncTakes(300*time.Millisecond).around(t, s, func() { burst(t, s.proxy, kind, n, n, nil) })
		})
	}
}

func TestHoldersOvertakeABurst(t *testing.T) {
	const n = 5000
	s := startSlowSite(t, "--data", startRedis(t).Addr(), "--lock-keys", "lock:*")
	holders := s.prepare(t, "holder", time.Minute, "extend", "pexpire", "release", "del", "keep",
		"watch", "watch-pexpire", "watch-set", "watch-del", "hash-reenter", "hash-release")
	fsyncTakes(20*time.Millisecond).around(t, s, func() {
		burst(t, s.proxy, "hash", n, n, func(replies *atomic.Int64) {
			for replies.Load() < n/20 {
				time.Sleep(time.Millisecond)
			}
			holders[0].run(t, "PING -> +PONG; INCR data -> :1")
			holders.send(t)
			if holders.check(t); replies.Load() > n*3/4 {
				t.Errorf("the holders waited for %d of %d acquires", replies.Load(), n)
			}
		})
	})
}
