package proxy

import (
	"log/slog"
	"testing"
	"testing/synctest"

	"redlock-proxy/redlock/masters"
)

const unlockMarker = "redisson_unlock_latch:{k}:1"

func TestUnlockMarkerRepliesAsRedis(t *testing.T) {
	const (
		m       = " " + unlockMarker + " "
		setBoth = `EVAL "redis.call('hset',KEYS[1],'f',1) return redis.call('set',KEYS[2],'script','NX')" 2 k` + m
		acquire = `EVAL "if redis.call('exists',KEYS[1],KEYS[2])>0 then return 0 end for i=1,2 do redis.call('set',KEYS[i],'t','PX',90000) end return 1" 2 other` + m
	)
	lines := []string{
		"SET" + m + "a NX", setBoth, "GET" + m, "KEYS redisson*", "DEL" + m,
		setBoth, "SET" + m + "a NX", acquire, "PEXPIRE" + m + "90000", "MGET other" + m, "DBSIZE", "DEL other" + m,
		acquire, setBoth, "UNLINK" + m, "EXISTS" + m,
	}
	want := dialReal(t, startRedis(t)).pipeline(t, lines)
	withUnified(t, 0, func(t *testing.T, a, b unifiedClient) {
		for i, line := range lines {
			if got := a.do(line); got != want[i] {
				t.Fatalf("step %d, %s: got %q, want %q", i, line, got, want[i])
			}
			a, b = b, a
		}
	})
}

func TestScriptUsesUndeclaredMarkerOfAnotherGroup(t *testing.T) {
	withUnified(t, 0, func(t *testing.T, a, b unifiedClient) {
		const claim = `EVAL "redis.call('hset',KEYS[1],'f',1) return redis.call('setnx',ARGV[1],'script')" 1 other ` + unlockMarker
		a.say(claim, ":1")
		b.sayEach("STRLEN "+unlockMarker, ":6", "DEL "+unlockMarker, ":1", "SET "+unlockMarker+" b", "+OK")
		a.sayEach(claim, ":0", "STRLEN "+unlockMarker, ":1")
	})
}

func TestRedissonReleaseTakesOneRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks, err := masters.Open(masters.Config{Embedded: 3, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(locks.Close)
		s, _ := newTestServer(t, func(cfg *Config) { cfg.Locks = locks })
		c := newKeeper(t, s)
		c.say("HINCRBY k me 1", ":1")
		c.say("PEXPIRE k 9000", ":1")
		r, err := locks.Register(0)
		if err != nil {
			t.Fatal(err)
		}
		before := r.Stats.Rounds.Load()
		c.say(`EVAL "redis.call('hdel',KEYS[1],'me') redis.call('publish',KEYS[2],0) return redis.call('set',KEYS[3],1,'px',9000)" 3 k channel:{k} `+unlockMarker, "+OK")
		if got := r.Stats.Rounds.Load() - before; got != 1 {
			t.Errorf("got %d rounds, want 1", got)
		}
	})
}
