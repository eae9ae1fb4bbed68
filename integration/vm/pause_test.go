package vm

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

const (
	// clientTimeout is how long a client waits before it moves to the other proxy. The pause lasts twice as long.
	clientTimeout = 2500 * time.Millisecond
	// waitingTTL is that of the acquires that are sent during the pause.
	waitingTTL = time.Minute
	// ttlTolerance covers the rounding of PTTL and the allowance for clock drift.
	ttlTolerance = 100 * time.Millisecond
	heldTTL      = "600000"

	releaseScript = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0`
	lockHash      = `if redis.call('exists', KEYS[1]) == 1 then return false end
redis.call('hset', KEYS[1], ARGV[1], 1) redis.call('pexpire', KEYS[1], ARGV[2]) return redis.status_reply('OK')`
	releaseHash = `if redis.call('hexists', KEYS[1], ARGV[1]) == 1 then return redis.call('del', KEYS[1]) end return 0`
)

// lock is a lock whose release cannot tell two grants to the owner "me" apart.
type lock struct {
	key     string
	isHash  bool
	release []string
}

func (l lock) acquire(owner string) []string {
	if l.isHash {
		return []string{"EVAL", lockHash, "1", l.key, owner, heldTTL}
	}
	return []string{"SET", l.key, owner, "NX", "PX", heldTTL}
}

// locksOfEachKind returns locks whose keys end in a suffix.
func locksOfEachKind(suffix string) []lock {
	token, plain, consensus, hash := "token:"+suffix, "plain:"+suffix, "consensus:"+suffix, "hash:"+suffix
	return []lock{
		{key: token, release: []string{"EVAL", releaseScript, "1", token, "me"}},
		{key: plain, release: []string{"DEL", plain}},
		{key: consensus, release: []string{"DEL", consensus}},
		{key: hash, isHash: true, release: []string{"EVAL", releaseHash, "1", hash, "me"}},
	}
}

// TestPauseOfTheWholeMachine pauses a proxy's machine while another proxy serves. Unlike a stopped
// process, that proxy cannot see the pause on its own clocks.
func TestPauseOfTheWholeMachine(t *testing.T) {
	tier.Set(t, tier.VM)
	flags := []string{"--consensus-keys", "consensus:*"}
	masters, addrs := startMasters(t)
	other, err := harness.StartProxy(proxyBinary(t), addrs, flags...)
	must(t, err)
	t.Cleanup(other.Kill)
	awaitVotes(t, other, len(masters))
	s := &pauseScene{guest: bootProxy(t, masters, flags...), other: dial(t, other.Addr)}
	for round := range 3 {
		s.play(t, strconv.Itoa(round))
	}
	if !strings.Contains(s.guest.Log(), "dropped the lock commands of a client") {
		t.Error("the proxy has dropped no release")
	}
}

// pauseScene has a proxy that is paused, and a connection to the proxy that replaces it.
type pauseScene struct {
	guest guestProxy
	other *harness.Conn
	token int64 // the latest fencing token
}

// play pauses the machine once. Some clients give up on their releases, close their connections, and
// lock again through the other proxy. Other clients wait for their acquires.
func (s *pauseScene) play(t *testing.T, round string) {
	locks := append(locksOfEachKind(round+"a"), locksOfEachKind(round+"b")...)
	holders, waiters, control := s.connect(t, len(locks)), s.connect(t, 4), s.connect(t, 1)[0]
	for i, l := range locks {
		expect(t, holders[i], "+OK", l.acquire("me")...)
	}
	s.wantHigherToken(t, control)

	s.guest.machine.pause(t)
	for i, l := range locks {
		send(t, holders[i], l.release...)
	}
	for i, c := range waiters {
		send(t, c, "SET", waitingKey(round, i), "me", "NX", "PX", fmt.Sprint(waitingTTL.Milliseconds()))
	}
	time.Sleep(clientTimeout)
	for i, l := range locks {
		must(t, holders[i].Close())
		expect(t, s.other, ":1", l.release...)
		expect(t, s.other, "+OK", l.acquire("me")...)
	}
	s.wantHigherToken(t, s.other)
	time.Sleep(clientTimeout)
	resumed := time.Now()
	s.guest.machine.resume(t)

	for i, c := range waiters {
		s.wantWholeTTL(t, c, waitingKey(round, i), resumed)
		must(t, c.Close())
	}
	awaitOnlyClient(t, control)
	awaitVotes(t, s.guest.Proxy, 3)
	s.wantHigherToken(t, control)
	s.wantHigherToken(t, s.other)
	for _, l := range locks {
		if got := do(t, s.other, l.acquire("rival")...); got != "$-1" {
			t.Errorf("a rival for the held lock %s got %s", l.key, got)
		}
	}
	must(t, control.Close())
}

func waitingKey(round string, client int) string { return fmt.Sprint("waiting:", round, ":", client) }

// connect returns connections that the guest's proxy has accepted.
func (s *pauseScene) connect(t *testing.T, n int) (conns []*harness.Conn) {
	t.Helper()
	for range n {
		c := dial(t, s.guest.Addr)
		expect(t, c, "+PONG", "PING")
		conns = append(conns, c)
	}
	return conns
}

// wantHigherToken takes and releases the same lock through either proxy.
func (s *pauseScene) wantHigherToken(t *testing.T, c *harness.Conn) {
	t.Helper()
	owner := fmt.Sprint("after ", s.token)
	reply := do(t, c, "REDLOCK", "LOCK", "fenced", owner, heldTTL)
	token, err := strconv.ParseInt(strings.TrimPrefix(reply, ":"), 10, 64)
	if err != nil || token <= s.token {
		t.Fatalf("got the fencing token %s, want one above %d", reply, s.token)
	}
	s.token = token
	expect(t, c, ":1", "EVAL", releaseScript, "1", "fenced", owner)
}

// wantWholeTTL reads the reply to an acquire. Its TTL must not have begun during the pause.
func (s *pauseScene) wantWholeTTL(t *testing.T, c *harness.Conn, key string, resumed time.Time) {
	t.Helper()
	if got, err := c.Read(); got != "+OK" {
		t.Errorf("the acquire of %s got %q, %v; want OK", key, got, err)
		return
	}
	left, err := time.ParseDuration(strings.TrimPrefix(do(t, s.other, "PTTL", key), ":") + "ms")
	must(t, err)
	if lasts := time.Since(resumed) + left; lasts < waitingTTL-ttlTolerance {
		t.Errorf("%s expires %v after the pause, want at least %v", key, lasts, waitingTTL)
	}
}

// awaitOnlyClient waits until the proxy has finished with the commands of all other connections.
func awaitOnlyClient(t *testing.T, c *harness.Conn) {
	t.Helper()
	must(t, harness.Poll(time.Minute, time.Second, func() error {
		if clients := do(t, c, "CLIENT", "LIST"); strings.Count(clients, "laddr=") != 1 {
			return fmt.Errorf("other clients remain: %s", clients)
		}
		return nil
	}))
}
