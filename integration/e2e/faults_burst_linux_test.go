package e2e

import (
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// burstKinds are pipelines in the notation of commandKind.
var burstKinds = map[string]string{
	"acquire":      takesLock,
	"cycle":        commandKinds["acquire-release"].during,
	"hash":         commandKinds["hash-acquire"].during,
	"rate-limit":   commandKinds["rate-limit"].during,
	"one-counter":  "INCR lock:hits -> :#",
	"two-locks":    commandKinds["two-locks"].during,
	"counted-lock": commandKinds["counted-lock"].during,
	"fenced":       commandKinds["fenced"].during,
	"queued":       commandKinds["queued"].during,
	"multi":        commandKinds["multi"].during,
	"mget":         "MGET @ @:b @:c @:d -> [$-1 $-1 $-1 $-1]",
	"blpop":        `RPUSH @ a -> :1; BLPOP @ 20 -> ["@" "a"]`,
	"publish":      commandKinds["publish"].during,
	"subscribe":    `SUBSCRIBE @ -> ["subscribe" "@" :#]`,
	"script-load":  commandKinds["script-load"].during,
	"new-script":   `EVAL $new 0 -> "@"`,
	"keys":         "KEYS @ -> []",
	"scan":         commandKinds["scan"].during,
	"dbsize":       "DBSIZE -> :0",
	"numsub":       `PUBSUB NUMSUB @ -> ["@" :0]`,
	"watch":        commandKinds["watch-acquire"].before + commandKinds["watch-acquire"].during,
	"database":     commandKinds["new-database"].during,
}

// fixedDeadline lets a reply wait for a whole burst.
type fixedDeadline struct{ net.Conn }

func (fixedDeadline) SetReadDeadline(time.Time) error  { return nil }
func (fixedDeadline) SetWriteDeadline(time.Time) error { return nil }

// progress counts the completed pipelines of a burst. Single replies would mislead, because the
// proxy answers SELECT and MULTI without the masters.
type progress struct {
	completed atomic.Int64
	total     int
}

func (p *progress) percent() int { return int(p.completed.Load()) * 100 / p.total }

func (p *progress) await(percent int) {
	for p.percent() < percent {
		time.Sleep(time.Millisecond)
	}
}

// burst sends n commands of a kind over new connections, and checks their replies. It calls
// meanwhile when they are under way.
func burst(t *testing.T, p *harness.Proxy, kind string, n, connections int, meanwhile func(*progress)) {
	burstOf(t, p, "lock:"+kind+":", burstKinds[kind], n, connections, meanwhile)
	if kind == "one-counter" {
		(&kindClient{conn: dial(t, p.Addr)}).run(t, fmt.Sprintf(`GET lock:hits -> "%d"`, n))
	}
}

// burstOf is burst for any pipeline, on numbered keys with a prefix.
func burstOf(t *testing.T, p *harness.Proxy, prefix, pipeline string, n, connections int, meanwhile func(*progress)) {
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
		return (&kindClient{key: fmt.Sprint(prefix, i), ttl: time.Minute}).parse(pipeline)
	}
	var sending, reading sync.WaitGroup
	done := &progress{total: n}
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
			for k := range each {
				for _, s := range steps(i*each + k) {
					if reply, err := c.Read(); err != nil || !matchesReply(s.want, reply) {
						fail(reply, err)
					}
				}
				done.completed.Add(1)
			}
		})
	}
	if connections > 1 {
		sending.Wait()
		p.Thaw()
	}
	if meanwhile != nil {
		meanwhile(done)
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
	tier.Set(t, tier.Stress)
	for _, kind := range []string{"hash", "publish"} {
		t.Run(kind, func(t *testing.T) { burst(t, startProxy(t, startMasters(t, 3)), kind, 7500, 2500, nil) })
	}
}

// Each burst meets a stall of the masters, a pause of the proxy and the loss of a master.
func TestLargeBurstsOnlyDelayCommands(t *testing.T) {
	tier.Set(t, tier.Timing) // stalls must end before the timeout
	const n, pause = 10000, 500 * time.Millisecond
	forEachBurst(t, n, func(t *testing.T, kind string, connections int) {
		m := startMasters(t, 3)
		p := startProxy(t, m, "--maxclients", "11000")
		burst(t, p, kind, n, connections, func(done *progress) {
			done.await(5)
			m.whileFrozen(func() { time.Sleep(pause) })
			done.await(min(done.percent()+20, 100)) // back to back, the two pauses would outlast a round
			p.Signal(syscall.SIGSTOP)
			time.Sleep(pause)
			p.Thaw()
			done.await(50)
			m[0].Kill()
		})
	})
}

func TestBurstsOnSlowDisksOnlyDelayCommands(t *testing.T) {
	tier.Set(t, tier.Timing) // rounds must finish within the op timeout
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
	tier.Set(t, tier.Timing) // compares the arrival times of replies
	const n = 5000
	s := startSlowSite(t, "--data", startRedis(t).Addr(), "--lock-keys", "lock:*")
	holders := s.prepare(t, "holder", time.Minute, "extend", "pexpire", "release", "del", "keep",
		"watch", "watch-pexpire", "watch-set", "watch-del", "hash-reenter", "hash-release")
	fsyncTakes(20*time.Millisecond).around(t, s, func() {
		burst(t, s.proxy, "hash", n, n, func(done *progress) {
			done.await(5)
			holders[0].run(t, "PING -> +PONG; INCR data -> :1")
			holders.send(t)
			if holders.check(t); done.percent() > 75 {
				t.Errorf("the holders waited for %d%% of the acquires", done.percent())
			}
		})
	})
}
