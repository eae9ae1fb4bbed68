package proxy

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"redlock-proxy/proxy/internal/acl"
	"redlock-proxy/redlock/masters"
	"redlock-proxy/redlock/pubsub"
)

// renewal returns a script that renews n hash locks like Redisson's watchdog, and the commands that take them.
func renewal(n int) (script string, take []string) {
	script = fmt.Sprintf(`EVAL "local n = 0 for i = 1, #KEYS do if redis.call('hexists', KEYS[i], 'me') == 1 then n = n + redis.call('pexpire', KEYS[i], 600000) end end return n" %d`, n)
	for i := range n {
		script += fmt.Sprint(" lock", i)
		take = append(take, fmt.Sprintf(`EVAL "redis.call('hset', KEYS[1], 'me', 1) return redis.call('pexpire', KEYS[1], 300000)" 1 lock%d`, i))
	}
	return script, take
}

// applyEnv makes changes to s.env visible to new connections.
func applyEnv(s *Server) { s.admin.Users = acl.Only(s.cfg.User, "", &s.env) }

func TestRenewalRunsItsScriptOnce(t *testing.T) {
	keepStory(t, func(t *testing.T, s *Server) {
		runs := 0
		s.env.Wall = func() time.Time { runs++; return time.Now() } // each run reads it once
		applyEnv(s)
		c := newKeeper(t, s)
		script, take := renewal(1000)
		for _, line := range take {
			c.say(line, ":1")
		}
		runs = 0
		if c.say(script, ":1000"); runs != 1 {
			t.Errorf("the script ran %d times, want 1", runs)
		}
		c.say("PTTL lock999", ":600000")
	})
}

func TestRenewalNoticesChangesAfterItsSnapshot(t *testing.T) {
	renew, take := renewal(2)
	addTime := `EVAL "redis.call('hlen', KEYS[1]) for i = 1, 2 do redis.call('pexpire', KEYS[i], redis.call('pttl', KEYS[i]) + 300000) end return 2" 2 lock0 lock1`
	for _, tt := range []struct{ name, script, meanwhile, reply, ttl string }{
		{"new holder", renew, `EVAL "redis.call('hset', KEYS[1], 'you', 1) return redis.call('hdel', KEYS[1], 'me')" 1 lock1`, ":1", ":300"},
		{"unrelated field", renew, "HSET lock1 other 1", ":2", ":600"},
		{"TTL runs down", addTime, "HLEN lock1", ":2", ":600"},
		{"TTL is set", addTime, "EXPIRE lock1 100", ":2", ":400"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			keepStory(t, func(t *testing.T, s *Server) {
				pause := make(chan func(), 1)
				s.env.Wall = func() time.Time {
					select {
					case f := <-pause:
						f()
					default:
					}
					return time.Now()
				}
				applyEnv(s)
				c, other := newKeeper(t, s), newKeeper(t, s)
				c.say(take[0], ":1")
				c.say(take[1], ":1")
				pause <- func() {
					time.Sleep(5 * time.Millisecond)
					other.say(tt.meanwhile, ":1")
				}
				c.say(tt.script, tt.reply)
				c.say("TTL lock0", ":600")
				c.say("TTL lock1", tt.ttl)
			})
		})
	}
}

func BenchmarkRenewal(b *testing.B) {
	for _, n := range []int{100, 1000} {
		b.Run(fmt.Sprint("locks=", n), func(b *testing.B) {
			c := dial(b, serveEmbedded(b))
			script, take := renewal(n)
			for _, line := range take {
				c.send(line)
				c.want(":1")
			}
			b.ReportAllocs()
			for b.Loop() {
				c.send(script)
				c.want(fmt.Sprint(":", n))
			}
		})
	}
}

// With a single master, a script that blocks its I/O goroutine blocks every client.
func TestBlockedScriptDelaysNoOtherClient(t *testing.T) {
	for name, script := range map[string]string{
		"plain lock":        `"if redis.call('pttl', KEYS[1]) > 0 then BLOCK end" 1 lock`,
		"group":             `"redis.call('hlen', KEYS[1]) BLOCK" 1 hash`,
		"several groups":    `"redis.call('hlen', KEYS[1]) BLOCK" 2 hash other`,
		"group is the lock": `"redis.pcall('hlen', KEYS[1]) BLOCK" 1 lock`,
	} {
		t.Run(name, func(t *testing.T) {
			cluster, err := masters.Open(masters.Config{Embedded: 1, OpTimeout: opTimeout, Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(cluster.Close)
			s, _ := newTestServer(t, func(cfg *Config) { cfg.Locks, cfg.OpTimeout = cluster, opTimeout })
			blocked := make(chan struct{}, 1)
			s.env.Receivers = func(pubsub.Topic) int64 {
				blocked <- struct{}{}
				<-t.Context().Done()
				return 0
			}
			applyEnv(s)
			addr := start(t, s)
			c, other := dial(t, addr), dialReal(t, addr)
			wantReplies(t, other, "SET lock token NX EX 600 → +OK")
			c.send("EVAL " + strings.Replace(script, "BLOCK", "return redis.call('publish', 'c', 'm') + 1", 1))
			eventually(t, "the script blocks", func() bool { return len(blocked) > 0 })
			wantReplies(t, other, "SET free token NX EX 600 → +OK", "INCR counter → :1")
			<-blocked
		})
	}
}
