package deploy

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

const (
	mib = 1 << 20
	// loadTime ends a load. It exceeds both the holder's TTL and the longest wait for memory.
	loadTime = 20 * time.Second
	// idleTime is how long clients that do not read stay connected.
	idleTime = 6 * time.Second
	// afterLoad is how long the proxy is watched afterwards. The commands of closed connections still run.
	afterLoad = 2 * time.Second
	// mostLocks is how many values of 1 MiB an MGET may fetch: a third of --maxmemory-clients.
	mostLocks = memoryLimit / 2 / 3 / mib
)

// A load may be delayed or disconnected. It returns how many of its clients were served.
type load func(t *testing.T, p limitedProxy) (served int)

// loadTest is a load with its preparation.
type loadTest struct {
	name   string
	before func(*testing.T, limitedProxy)
	load   load
	// hangsBackend says that Redis builds gigabytes of replies at once, which can take longer than --data-timeout.
	hangsBackend bool
}

// TestClientsCannotExceedTheMemoryLimit runs each load against a proxy under a memory limit.
// The kernel must not kill the proxy, the bystanders must be served, and so must ordinary writers afterwards.
func TestClientsCannotExceedTheMemoryLimit(t *testing.T) {
	tier.Set(t, tier.Stress)
	for _, test := range burstsOfLargeCommands() {
		t.Run(test.name, func(t *testing.T) {
			if served := test.run(t, startProxyForBursts(t)); served == 0 {
				t.Error("no client of the burst was served")
			}
		})
	}
	for _, test := range otherLoads() {
		t.Run(test.name, func(t *testing.T) { test.run(t, startProxyWithExemptSockets(t)) })
	}
}

// Their garbage fills most of the limit, which must not count as a shortage.
func TestSteadyWritersAreAllServed(t *testing.T) {
	tier.Set(t, tier.Stress)
	p := startLimitedProxy(t)
	defer startBystanders(t, p).check(t)
	wantWritersServed(t, p, 100, 10)
}

// wantWritersServed lets each client store values of 1 MB in the data backend, one at a time.
func wantWritersServed(t *testing.T, p limitedProxy, clients, times int) {
	t.Helper()
	command := set("cache", 1e6)
	failures := make(chan error, clients)
	var writers sync.WaitGroup
	for range clients {
		writers.Go(func() {
			if err := repeatWrite(p.Addr, command, times); err != nil {
				failures <- err
			}
		})
	}
	writers.Wait()
	if failed := len(failures); failed > 0 {
		t.Errorf("%d of %d ordinary writers have failed; the first: %v", failed, clients, <-failures)
	}
}

// burstsOfLargeCommands are the loads whose senders the proxy disconnects when socket buffers fill the limit of cgroup v2.
func burstsOfLargeCommands() []loadTest {
	return []loadTest{
		{name: "first commands", load: writes(1000, nil, 1, set("cache", mib))},
		{name: "data writes", load: writes(1000, ping, 1, set("cache", mib))},
		{name: "largest data writes", load: writes(60, ping, 1, set("cache", 16e6))},
		{name: "many data writes", load: writes(4000, ping, 1, set("cache", 200_000))},
		{name: "lock writes", load: writes(1000, ping, 1, set("lock:big", mib))},
		{name: "largest lock writes", load: writes(60, ping, 1, set("lock:big", 16e6))},
		{name: "many lock writes", load: writes(4000, ping, 1, set("lock:big", 200_000))},
		{name: "grants", load: grants},
		{name: "lock messages", load: writes(800, ping, 1, harness.Command("PUBLISH", "lock:news", filler(mib)))},
	}
}

// otherLoads fill socket buffers with short commands, incomplete commands or unread replies. Under
// cgroup v2, the limit needs additional room for those.
func otherLoads() []loadTest {
	storeHash := store(harness.Command("HSET", "lock:big", "f", filler(900_000)))
	return []loadTest{
		{name: "pipelined lock writes", load: writes(1500, ping, 40, set("lock:big", 20_000))},
		{name: "subscribers", load: subscribers},
		{name: "stalled senders", load: stalledSenders},
		{name: "half-sent commands", load: unanswered(8500, set("cache", 100_000)[:40_000])},
		{name: "unread data", before: store(set("cache", mib)), load: unread(1000, 4, "GET", "cache"), hangsBackend: true},
		{name: "unread locks", before: store(set("lock:big", mib)), load: unread(1000, 4, "GET", "lock:big")},
		{name: "unread largest locks", before: store(set("lock:big", 16e6)), load: unread(60, 1, "GET", "lock:big")},
		{name: "unread MGETs", before: storeLocks(10), load: unread(200, 4, mget(10)...)},
		{name: "largest MGETs", before: storeLocks(mostLocks), load: writes(20, ping, 4, harness.Command(mget(mostLocks)...))},
		{name: "unread largest MGETs", before: storeLocks(mostLocks), load: unreadInTurn(8, mget(mostLocks)...)},
		{name: "unread hashes", before: storeHash, load: unread(1000, 4, "HGETALL", "lock:big")},
		{name: "unread hashes after a stall", before: storeHash, load: unreadAfterStall(1000, "HGETALL", "lock:big")},
		{name: "unread script replies", load: unread(1000, 4, "EVAL", "redis.call('exists',KEYS[1]) return string.rep('x',1000000)", "1", "lock:big")},
		{name: "unread echoes", load: unread(1000, 4, "ECHO", filler(mib))},
	}
}

func (l loadTest) run(t *testing.T, p limitedProxy) (served int) {
	if l.before != nil {
		l.before(t, p)
	}
	others := startBystanders(t, p)
	others.backendMayHang = l.hangsBackend
	defer others.check(t)
	t.Run("load", func(t *testing.T) { // its connections end with it
		served = l.load(t, p)
		time.Sleep(afterLoad)
	})
	if kills := p.cgroup.kills(t); kills > 0 || !p.Alive() {
		t.Fatalf("the proxy has ended; the kernel has killed %d processes", kills)
	}
	average, _ := os.ReadFile("/proc/loadavg") // only for the log
	t.Logf("peak %d MiB; %d clients served, %v evicted; load average %.5s", p.cgroup.peak(t)/mib, served, p.evictions(t), average)
	others.awaitAlone(t)
	wantWritersServed(t, p, 10, 2)
	return served
}

var ping = harness.Command("PING")

func filler(size int) string { return strings.Repeat("x", size) }

func set(key string, size int) []byte {
	return harness.Command("SET", key, filler(size), "PX", "100000")
}

// store runs a command through another proxy, whose timeout suffices for any value. At the default
// timeout, a value that needs over a second fails and stops all locks, which is an accepted cost.
func store(command []byte) func(*testing.T, limitedProxy) {
	return func(t *testing.T, p limitedProxy) {
		other, err := harness.StartProxy(build(t), p.masters, "--op-timeout", "10s", "--data", p.data, "--lock-keys", "lock:*")
		must(t, err)
		defer other.Kill()
		must(t, other.WaitReady(time.Minute))
		client := connect(t, other.Addr, 1, nil)[0]
		_, err = client.Write(command)
		must(t, err)
		if reply, err := client.Read(); err != nil || strings.HasPrefix(reply, "-") {
			t.Fatalf("cannot store the value: %s, %v", reply, err)
		}
	}
}

// mget reads the keys of storeLocks.
func mget(locks int) []string {
	command := []string{"MGET"}
	for i := range locks {
		command = append(command, fmt.Sprint("lock:", i))
	}
	return command
}

// storeLocks acquires locks with tokens of 1 MiB.
func storeLocks(locks int) func(*testing.T, limitedProxy) {
	return func(t *testing.T, p limitedProxy) {
		for _, key := range mget(locks)[1:] {
			expectEach(t, p.Addr, "+OK", []string{"SET", key, filler(mib), "NX", "PX", "100000"})
		}
	}
}

// writes is a load in which each client pipelines a command, and reads the replies.
func writes(clients int, first []byte, each int, command []byte) load {
	return func(t *testing.T, p limitedProxy) int {
		return burst(connect(t, p.Addr, clients, first), each, same(bytes.Repeat(command, each)))
	}
}

// unread is a load in which each client pipelines a command, and reads nothing.
func unread(clients, each int, command ...string) load {
	return unanswered(clients, bytes.Repeat(harness.Command(command...), each))
}

// unreadAfterStall is unread with one command per client, sent while the masters pause. The commands
// then fill the queue of their group, which otherwise depends on the machine's speed.
func unreadAfterStall(clients int, command ...string) load {
	return func(t *testing.T, p limitedProxy) int {
		connections := connect(t, p.Addr, clients, ping)
		for _, master := range p.masters {
			expectEach(t, master, "+OK", []string{"CLIENT", "PAUSE", "300"})
		}
		burst(connections, 0, same(harness.Command(command...)))
		time.Sleep(idleTime)
		return 0
	}
}

// unreadInTurn is a load in which one client after another sends a command, and reads only the start of the reply.
func unreadInTurn(clients int, command ...string) load {
	return func(t *testing.T, p limitedProxy) (served int) {
		for _, c := range connect(t, p.Addr, clients, ping) {
			must(t, c.SetDeadline(time.Now().Add(loadTime)))
			_, _ = c.Write(harness.Command(command...)) // a failure shows in the reply
			var kind [1]byte
			if _, err := c.Conn.Read(kind[:]); err == nil && kind[0] != '-' {
				served++
			}
		}
		return served
	}
}

func unanswered(clients int, input []byte) load {
	return func(t *testing.T, p limitedProxy) int {
		burst(connect(t, p.Addr, clients, ping), 0, same(input))
		time.Sleep(idleTime)
		return 0
	}
}

// grants acquires a different lock with a large token on each connection.
func grants(t *testing.T, p limitedProxy) int {
	rest := harness.Command(filler(mib), "NX", "PX", "60000")[len("*4\r\n"):]
	return burst(connect(t, p.Addr, 600, ping), 1, func(i int) net.Buffers {
		return net.Buffers{fmt.Appendf(nil, "*6\r\n$3\r\nSET\r\n$9\r\nlock:%04d\r\n", i), rest}
	})
}

func subscribers(t *testing.T, p limitedProxy) int {
	connect(t, p.Addr, 1000, harness.Command("SUBSCRIBE", "news"))
	served := burst(connect(t, p.Addr, 4, nil), 1, same(harness.Command("PUBLISH", "news", filler(mib))))
	time.Sleep(idleTime)
	return served
}

// stalledSenders announce large values and stop. They must not keep out another client's large write.
func stalledSenders(t *testing.T, p limitedProxy) int {
	burst(connect(t, p.Addr, 600, ping), 0, same(set("cache", 16e6)[:600_000]))
	served := burst(connect(t, p.Addr, 1, ping), 1, same(set("other", 400_000)))
	if served == 0 {
		t.Error("a write beside stalled senders has failed")
	}
	return served
}

// connect opens connections with the segment size of Ethernet and modest buffers, so that the kernel
// holds little of their data. Each has got the reply to first, unless that is nil.
func connect(t *testing.T, addr string, n int, first []byte) (clients []*harness.Conn) {
	t.Helper()
	dialer := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { // the loads are valid without these options
			_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, 1460)
			_ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_SNDBUF, 64<<10)
		})
	}}
	for range n {
		conn, err := dialer.Dial("tcp", addr)
		must(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		clients = append(clients, harness.NewConn(conn))
	}
	if first != nil && burst(clients, 1, same(first)) != n {
		t.Fatalf("not all clients got a reply to %q", first)
	}
	return clients
}

func same(input []byte) func(int) net.Buffers {
	return func(int) net.Buffers { return net.Buffers{input} }
}

// burst makes all clients send their input at once. It returns how many then got so many replies
// without an error, within loadTime.
func burst(clients []*harness.Conn, replies int, inputOf func(client int) net.Buffers) int {
	var served atomic.Int64
	var running sync.WaitGroup
	start := make(chan struct{})
	for i, c := range clients {
		running.Go(func() {
			input := inputOf(i)
			<-start
			defer time.AfterFunc(loadTime, func() { _ = c.Close() }).Stop()
			if exchange(c, input, replies) {
				served.Add(1)
			}
		})
	}
	close(start)
	running.Wait()
	return int(served.Load())
}

func exchange(c *harness.Conn, input net.Buffers, replies int) bool {
	if _, err := input.WriteTo(c.Conn); err != nil {
		return false
	}
	for range replies {
		if reply, err := c.Read(); err != nil || strings.HasPrefix(reply, "-") {
			return false
		}
	}
	return true
}
