package property

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/expected"
)

// attribute counts an expected failure. The sequence continues.
func (r *run) attribute(f expected.Failure) {
	r.logf("expected failure: %s", f)
	r.attributed[f]++
}

func TestRevertedWatchStillFails(t *testing.T) {
	t.Parallel()
	exec := func(key, watcherAddr, writerAddr string) reply {
		watcher, writer := dial(t, watcherAddr), dial(t, writerAddr)
		expect(t, watcher.do("SET", key, "token", "NX", "EX", "3600"), "+OK")
		expect(t, watcher.do("WATCH", key), "+OK")
		expect(t, writer.do("SET", key, "token", "KEEPTTL"), "+OK")
		return watcher.pipeline([][]string{{"MULTI"}, {"EXISTS", key}, {"EXEC"}})[2]
	}
	redis, proxies := startRedis(t), startProxiesWith(t, nil, startRedis(t), startRedis(t), startRedis(t)).proxyAddrs
	expect(t, exec("a", redis, redis), "*nil")
	if got := exec("a", proxies[0], proxies[1]); got.String() != "*[:1]" {
		t.Errorf("EXEC replied %v; if %q is fixed, delete it", got, expected.RevertedWatch)
	}
	expect(t, exec("b", proxies[0], proxies[0]), "*nil")
}

func TestUnsentAcquireStillFails(t *testing.T) {
	t.Parallel()
	c := newChaos(t)
	for m := range c.relays {
		c.relays[m][0].Delay(150 * time.Millisecond) // the end of the input arrives before the masters answer
	}
	repliesAfterHalfClose := func(addr string, commands [][]string) (replies []reply) {
		client := dial(t, addr)
		_, err := client.conn.Write(encode(commands))
		client.check(errors.Join(err, client.conn.(*net.TCPConn).CloseWrite()))
		for range commands {
			replies = append(replies, client.read())
		}
		return replies
	}
	for reason, commands := range map[string][][]string{
		"not sent":               {{"SETNX", "a", "1"}, {"GET", "a"}, {"SETNX", "a", "2"}, {"SETNX", "a", "3"}},
		"withheld a large value": {{"SETNX", "b", longWords["@large"]}, {"GET", "b"}, {"SETNX", "b", "2"}},
	} {
		onRedis := repliesAfterHalfClose(c.redisAddr, commands)
		if slices.ContainsFunc(onRedis, reply.failed) {
			t.Errorf("Redis replied %v", onRedis)
		}
		switch got := fmt.Sprint(repliesAfterHalfClose(c.proxyAddrs[0], commands)); {
		case c.consensus && got != fmt.Sprint(onRedis):
			t.Errorf("got %s on a consensus key, want %v", got, onRedis)
		case !c.consensus && !strings.Contains(got, reason):
			t.Errorf("got %s, want an error with %q; if %q is fixed, delete it", got, reason, expected.UnsentAcquire)
		}
	}
}
