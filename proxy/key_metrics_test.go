package proxy

import (
	"testing"
	"time"
)

func TestMetricsByKeyPattern(t *testing.T) {
	patterns := func(cfg *Config) { cfg.MetricsKeys = []string{"cron:*", "j*", "*b", "j*"} }
	plain := "return r('set', k, o, 'nx', 'px', ttl)"
	for name, lock := range map[string]lockScripts{
		"string":             {acquire: plain, release: countedString.release},
		"string without CAS": {acquire: plain, release: "return r('del', k)"},
		"hash":               redissonLock,
		"sorted set":         symfonyWriter,
	} {
		t.Run(name, func(t *testing.T) {
			watchLocks(t, func(t *testing.T, w *lockLab) {
				w.a.run(lock.acquire, 9000)
				w.b.run(lock.acquire, 9000)
				time.Sleep(2 * time.Second)
				w.a.run(lock.release, 9000)
				w.b.run(lock.acquire, 1000)
				time.Sleep(3 * time.Second)
				w.b.run(lock.release, 1000)
				w.b.run(lock.release, 1000)
				w.a.do("SET unmatched a NX PX 1000")
				w.b.do("SET unmatched b NX PX 1000")
				time.Sleep(overrunDelay)
				for name, want := range map[string]string{
					`key_hold_seconds_count{pattern="j*"}`:             "2",
					`key_hold_seconds_sum{pattern="j*"}`:               "5",
					`key_denials_total{pattern="j*"}`:                  "1",
					`key_overruns_total{pattern="j*",result="lapsed"}`: "1",
					`key_denials_total{pattern="cron:*"}`:              "0",
					`key_denials_total{pattern="*b"}`:                  "0",
				} {
					if got := metric(t, w.Server, name); got != want {
						t.Errorf("%s: got %s, want %s", name, got, want)
					}
				}
			}, patterns)
		})
	}
}
