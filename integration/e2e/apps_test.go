package e2e

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// TestDjangoAndCeleryWithOneURL: cache, sessions, locks, queue, results and schedule are all
// at the proxy's address, and a master dies meanwhile.
func TestDjangoAndCeleryWithOneURL(t *testing.T) {
	tier.Set(t, tier.Apps)
	app := installApp(t, "django", "python3", "-c", "import venv, ensurepip")
	m, data := startMasters(t, 3), startRedis(t)
	p := startProxy(t, m, "--data", "redis://"+data.Addr(), "--lock-keys", "*:lock:*,redbeat::lock,*unacked_mutex")
	python := func(program string, args ...string) *harness.Process {
		process, err := harness.Start(filepath.Join(app, ".venv/bin", program), args, "REDIS_URL=redis://"+p.Addr, "PYTHONPATH="+app, "PYTHONDONTWRITEBYTECODE=1")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(process.Kill)
		return process
	}
	worker := python("celery", "-A", "shop", "worker", "--pool", "threads", "-c", "4", "-l", "warning")
	beat := python("celery", "-A", "shop", "beat", "-S", "redbeat.RedBeatScheduler", "--pidfile=", "-l", "warning")
	visit := python("python", filepath.Join(app, "visit.py"))
	eventually(t, time.Minute, func() error {
		if visit.Alive() && !strings.Contains(visit.Log(), "use_locks works") {
			return errors.New("the locks are not used yet: " + visit.Log())
		}
		return nil
	})
	m[0].Kill()
	code, err := visit.Wait(5 * time.Minute)
	if err != nil || code != 0 {
		t.Fatalf("exit code %d, %v\n%s\nworker: %s\nbeat: %s", code, err, visit.Log(), worker.Log(), beat.Log())
	}
	eventually(t, time.Minute, func() error {
		ticks, err := harness.Do(data.Addr(), "EXISTS", ":1:ticks")
		if err == nil && ticks != ":1" {
			err = errors.New("the schedule has done nothing: " + beat.Log())
		}
		return err
	})
	for _, key := range []string{":1:lock:report", ":1:lock:stock", "redbeat::lock"} {
		for db := range 2 {
			expect(t, dialDB(t, data, db), ":0", "EXISTS", key)
		}
	}
	if n, err := p.Metric("redlock_proxy_operations_total"); err != nil || n < 80 {
		t.Errorf("%v lock commands were served, %v", n, err)
	}
}

// TestBullMQWithOneURL: a queue, what its workers count, and the lock that they need for it.
func TestBullMQWithOneURL(t *testing.T) {
	tier.Set(t, tier.Apps)
	app := installApp(t, "bullmq", "npm", "--version")
	runWithOneURL(t, "lock:*", "node", filepath.Join(app, "app.cjs"))
}

// TestLaravelWithOneURL: the same, with Laravel's cache, sessions and rate limits.
func TestLaravelWithOneURL(t *testing.T) {
	tier.Set(t, tier.Apps)
	app := installApp(t, "laravel", "dpkg-query", "--version")
	runWithOneURL(t, "*:lock:*", "php", filepath.Join(app, "app.php"))
}

// runWithOneURL runs a program that takes some dozens of locks. A master dies meanwhile.
func runWithOneURL(t *testing.T, locks, program string, args ...string) {
	m, data := startMasters(t, 3), startRedis(t)
	p := startProxy(t, m, "--data", data.Addr(), "--lock-keys", locks)
	app, err := harness.Start(program, args, "REDIS_URL=redis://"+p.Addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(app.Kill)
	eventually(t, time.Minute, func() error {
		if n, err := p.Metric("redlock_proxy_operations_total"); app.Alive() && n < 10 {
			return fmt.Errorf("%v lock commands were served, %v", n, err)
		}
		return nil
	})
	m[0].Kill()
	if code, err := app.Wait(5 * time.Minute); err != nil || code != 0 {
		t.Fatalf("exit code %d, %v\n%s", code, err, app.Log())
	}
	if n, err := p.Metric("redlock_proxy_operations_total"); err != nil || n < 100 {
		t.Errorf("%v lock commands were served, %v", n, err)
	}
}

// installApp installs what an application of apps needs, and returns its folder. Without
// what the given command shows to be there the test is skipped.
func installApp(t *testing.T, name, tool string, args ...string) (folder string) {
	t.Helper()
	if err := exec.Command(tool, args...).Run(); err != nil {
		missing(t, fmt.Sprintf("what %s needs: %s %q: %v", name, tool, args, err))
	}
	if out, err := exec.Command("../apps/install.sh", name).CombinedOutput(); err != nil {
		t.Fatalf("installing it: %v\n%s", err, out)
	}
	folder, err := filepath.Abs(filepath.Join("../apps", name))
	if err != nil {
		t.Fatal(err)
	}
	return folder
}
