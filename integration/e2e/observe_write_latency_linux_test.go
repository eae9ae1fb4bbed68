package e2e

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// whileLocking keeps the masters' disks busy. Replies are not its subject.
func whileLocking(t *testing.T, p *harness.Proxy, during func()) {
	repeatDuring(t, 4, func(client, round int) error {
		time.Sleep(time.Duration(client+1) * 70 * time.Millisecond)
		_, err := harness.Do(p.Addr, "SET", fmt.Sprint("busy:", client, ":", round), "token", "NX", "PX", "10000")
		return err
	}, during)
}

func TestWriteLatencyIsShownEverywhere(t *testing.T) {
	t.Parallel()
	s := startSlowSite(t)
	shown := func() error {
		_, page, _ := s.proxy.Get("/")
		_, metrics, _ := s.proxy.Get("/metrics")
		for pattern, text := range map[string]string{
			`write_latency_usec=\d{6}`:                    do(t, s.proxy.Addr, "INFO", "redlock"),
			`s +\d{3}(\.\d+)?ms +-`:                       do(t, s.proxy.Addr, "REDLOCK", "STATUS"),
			`writes take \d{3}`:                           page,
			`master_write_latency_seconds\{.*\} 0\.[1-9]`: metrics,
		} {
			if !regexp.MustCompile(pattern).MatchString(text) {
				return fmt.Errorf("want %s in %s", pattern, text)
			}
		}
		return nil
	}
	fsyncTakes(110*time.Millisecond).around(t, s, func() {
		whileLocking(t, s.proxy, func() { eventually(t, time.Minute, shown) })
	})
}

func TestATooSlowMasterIsNamedAsSafeToStop(t *testing.T) {
	tier.Set(t, tier.Timing) // the other masters must stay fast
	t.Parallel()
	s := startSlowSite(t)
	for _, fast := range s.masters[1:] {
		do(t, fast.Addr(), "CONFIG", "SET", "appendfsync", "no")
	}
	wantOKToStop(t, s.proxy)
	named := func() error {
		status := do(t, s.proxy.Addr, "REDLOCK", "STATUS")
		if !strings.Contains(status, "Latency is high") || !strings.Contains(status, "only "+s.addrs[0]+" is safe to stop") {
			return errors.New(status)
		}
		return nil
	}
	fsyncTakes(700*time.Millisecond).around(t, s, func() {
		whileLocking(t, s.proxy, func() { eventually(t, 2*time.Minute, named) })
	})
	if err := s.disk.SetLatency(0); err != nil {
		t.Fatal(err)
	}
	wantOKToStop(t, s.proxy) // without new writes
}

func TestAMasterRecoversOnSlowDisks(t *testing.T) {
	tier.Set(t, tier.Timing) // replies must precede the close of a connection
	t.Parallel()
	s := startSlowSite(t)
	c := dial(t, s.proxy.Addr)
	for i := range 600 {
		expect(t, c, "+OK", "SET", fmt.Sprintf("held:%060d", i), "token", "NX", "EX", "3600")
	}
	fsyncTakes(300*time.Millisecond).around(t, s, func() {
		whileLocking(t, s.proxy, func() {
			late := s.addProxy(t, binary, "--log-level", "debug")
			do(t, s.masters[0].Addr(), "FLUSHALL")
			eventually(t, 4*time.Minute, func() error {
				if mark := do(t, s.masters[0].Addr(), "GET", "redlock-proxy:{}:ready"); len(mark) < 40 {
					return fmt.Errorf("got the readiness mark %s, want a run_id", mark)
				}
				return nil
			})
			wantOKToStop(t, late)
			if keys := do(t, late.Addr, "KEYS", "held:*599"); !strings.Contains(keys, `0599"`) {
				t.Errorf("KEYS: got %s, want one key", keys)
			}
			if log := s.proxy.Log() + late.Log(); strings.Contains(log, "not responding") || strings.Contains(log, "no answer in time") {
				t.Errorf("a connection was given up:\n%s", log)
			}
		})
	})
}
