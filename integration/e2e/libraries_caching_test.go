package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// Each caching client reads the keys "user" and "lock:a" 200 times through its cache, and prints
// "NAME cached". It prints "NAME done" once it has read that the first has changed and the second is
// gone. Programs read ADDRESS and its kind of PORT from the environment.

var cachingPrograms = []struct{ name, installed, command string }{
	{"redis-py", "../clients/python/.venv-redis8", "../clients/python/.venv-redis8/bin/python ../clients/python/caching.py redis-py"},
	{"valkey-glide", "../clients/python/.venv-glide", "../clients/python/.venv-glide/bin/python ../clients/python/caching.py valkey-glide"},
	{"node-redis", "../clients/node/node_modules", "node ../clients/node/caching.js"},
}

// cachingSite is two proxies with a data backend.
type cachingSite struct {
	*portSite
	addresses map[string]string // by the kind of port
}

func startCachingSite(t *testing.T) cachingSite {
	s := startPortSite(t, portOutage{backend: true}, 2)
	awaitLeader(t, s.proxies)
	return cachingSite{s, map[string]string{"plain": s.proxies[0].Addr, "sentinel": s.proxies[0].sentinel, "cluster": s.clusters[0]}}
}

// check calls start, which returns once its client has filled its cache, and then done.
func (s cachingSite) check(t *testing.T, start func() (done func())) {
	writer := dial(t, s.proxies[1].Addr)
	expectReplies(t, writer, "SET user old; SET lock:a old NX EX 600; CONFIG RESETSTAT", "OK OK OK")
	done := start()
	if stats := do(t, s.backend.Addr(), "INFO", "commandstats"); !strings.Contains(stats, "cmdstat_get:calls=1,") {
		t.Errorf("the backend got more or less than one GET: %s", stats)
	}
	expectReplies(t, writer, "SET user new; DEL lock:a", "OK :1")
	done()
}

func TestLibrariesCacheOnEveryPort(t *testing.T) {
	tier.Set(t, tier.Apps)
	useServerFrom(t, "TEST_REDIS8_SERVER") // redis-py caches only with Redis 7.4 or later
	s := startCachingSite(t)
	for _, program := range cachingPrograms {
		if _, err := os.Stat(program.installed); err != nil {
			missing(t, program.installed+", which go run ./clients/run -install makes")
		}
		for port, address := range s.addresses {
			if port == "sentinel" && program.name == "valkey-glide" { // it has no Sentinel mode
				continue
			}
			t.Run(program.name+"/"+port, func(t *testing.T) {
				s.check(t, func() func() {
					command := strings.Fields(program.command)
					process, err := harness.Start(command[0], command[1:], "ADDRESS="+address, "PORT="+port)
					if err != nil {
						t.Fatal(err)
					}
					t.Cleanup(process.Kill)
					output := sentinelClients{program.name: process.Log}
					output.await(t, program.name, "cached", 1)
					return func() { output.await(t, program.name, "done", 1) }
				})
			})
		}
	}
}

func TestRueidisCachesOnEveryPort(t *testing.T) {
	t.Parallel()
	s := startCachingSite(t)
	for port, address := range s.addresses {
		t.Run(port, func(t *testing.T) {
			options := rueidis.ClientOption{InitAddress: []string{address}}
			if port == "sentinel" {
				options.Sentinel.MasterSet = "mymaster"
			}
			client, err := rueidis.NewClient(options)
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			read := func() (values string) {
				for _, key := range []string{"user", "lock:a"} {
					value, err := client.DoCache(t.Context(), client.B().Get().Key(key).Cache(), time.Hour).ToString()
					if err != nil && !rueidis.IsRedisNil(err) {
						t.Fatal(err)
					}
					values += value + ","
				}
				return values
			}
			s.check(t, func() func() {
				for range 200 {
					if got := read(); got != "old,old," {
						t.Fatalf("got %q, want the old values", got)
					}
				}
				return func() {
					eventually(t, soon, func() error {
						if got := read(); got != "new,," {
							return fmt.Errorf("got %q, want the new values", got)
						}
						return nil
					})
				}
			})
		})
	}
}
