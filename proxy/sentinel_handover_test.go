package proxy

import (
	"log/slog"
	"testing"
	"time"

	"github.com/tidwall/redcon"

	"redlock-proxy/internal/descriptor"
)

const (
	countedAcquire = "return redis.call('hincrby', KEYS[1], ARGV[2], 1)"
	redissonThread = "0b9f6c1e-52a7-4d3b-8e10-7c2f9a4d6e55:41"
)

func TestOnlyRedissonsSentinelClientOutlastsThePoll(t *testing.T) {
	port := testSentinelPort(Config{Logger: slog.New(slog.DiscardHandler)})
	port.clients.sentinel = port
	s, addr := serveOn(t, port.clients)
	_, sentinelAddr := serveOn(t, port.server)
	if _, err := s.env.Scripts.Load([]byte(countedAcquire)); err != nil {
		t.Fatal(err)
	}
	var acquire redcon.Command
	for _, arg := range []string{"EVALSHA", descriptor.SHA([]byte(countedAcquire)), "1", "job", "30000", redissonThread} {
		acquire.Args = append(acquire.Args, []byte(arg))
	}
	client := dial(t, addr)
	checkAfter := func(c *testConn, command string, want bool) {
		t.Helper()
		c.send(command)
		c.want("+OK")
		if got := s.list()[0].mustOutlastPoll([]redcon.Command{acquire}); got != want {
			t.Errorf("after %s: got %v, want %v", command, got, want)
		}
	}
	checkAfter(client, "CLIENT SETNAME single-address", false)
	checkAfter(dial(t, sentinelAddr), "CLIENT SETNAME poller", true)
	checkAfter(client, "CLIENT SETINFO LIB-NAME Lettuce", false)
	checkAfter(client, "CLIENT SETINFO LIB-NAME Redisson", true)
}

func TestParkingDoesNotEndTheHandOverPause(t *testing.T) {
	q := newFakeQuorum()
	s, addr := serve(t, Config{}, q)
	c := dial(t, addr)
	c.get(q, "a")

	until := time.Now().Add(200 * time.Millisecond)
	s.pausedUntil.Store(&until)
	defer time.AfterFunc(50*time.Millisecond, s.list()[0].park).Stop()
	c.get(q, "b")
	if early := time.Until(until); early > 0 {
		t.Errorf("the command ran %v before the end of the pause", early)
	}
}
