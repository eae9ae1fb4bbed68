package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// application runs once with the given environment, and fails the test unless it works.
// With BACKEND_URL, it flushes that server while it holds its separable locks.
type application func(t *testing.T, env ...string)

// TestFollowingTheAdvice runs each application on its own Redis while advise watches,
// and then takes the steps that advise prints.
func TestFollowingTheAdvice(t *testing.T) {
	tier.Set(t, tier.Frameworks)
	for _, tt := range []struct {
		name           string
		install        func(*testing.T) application
		patterns, left string
		offered        string // the first set of possible locks, which must also work
	}{
		{"Celery, redbeat and django-redis", celeryApp, ":*:lock:*,redbeat::lock,unacked_mutex", "job queue of Celery", ""},
		{"RQ", rqApp, "rq:clean_registries:default,rq:clean_started_registry:default", "job queue of RQ", "rq:scheduler-lock:*,rq:scheduler:*"},
		{"BullMQ", scriptApp("bullmq", "node", "app.cjs"), "lock:*", "bull:shop:*:lock", ""},
		{"Laravel", scriptApp("laravel", "php", "app.php"), "shop_cache::lock:*,shop_mail*", "shop_queues:default", ""},
		{"Symfony", scriptApp("symfony", "php", "app.php"), "exports,invoice-*", "", ""},
		{"PHP sessions", scriptApp("symfony", "php", "sessions.php"), "PHPREDIS_SESSION:*_LOCK", "", ""},
		{"Redisson", redissonApp, "catalog,checkout,order:*", "", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			run, backend := tt.install(t), startRedis(t)
			direct := dial(t, backend.Addr())
			advice := adviseDuring(t, direct, backend.Addr(), func() { run(t, "REDIS_URL=redis://"+backend.Addr()) })
			noError(t, direct.Close()) // or it would stop the move
			t.Log(advice)
			_, left, _ := strings.Cut(advice, "Leave on the backend")
			if advisedKeys(advice) != tt.patterns || !strings.Contains(left, tt.left) {
				t.Fatalf("want the patterns %q, and %q left on the backend", tt.patterns, tt.left)
			}
			p := followAdvice(t, run, backend, advice)
			run(t, "REDIS_URL=redis://"+p.Addr, "BACKEND_URL=redis://"+backend.Addr())
			if tt.offered == "" {
				return
			}
			withSet := flagAfter(t, advice, "With set 1: --lock-keys")
			if withSet != tt.patterns+","+tt.offered {
				t.Fatalf("want the offer %q", tt.offered)
			}
			p = followAdvice(t, run, startRedis(t), strings.ReplaceAll(advice, tt.patterns, withSet))
			run(t, "REDIS_URL=redis://"+p.Addr)
		})
	}
}

// followAdvice returns a proxy on which the advised patterns are in force.
func followAdvice(t *testing.T, run application, backend *harness.Redis, advice string) *harness.Proxy {
	m := startMasters(t, 3)
	start := func(keysFlag string) *harness.Proxy {
		return startProxy(t, m, append(advisedWaitFlags(advice), "--application", "shop", "--data", backend.Addr(), keysFlag, advisedKeys(advice))...)
	}
	direct := dial(t, backend.Addr())
	reset := func() { expect(t, direct, "+OK", "FLUSHALL") } // the applications expect unused rate limits
	reset()
	p := start("--try-lock-keys")
	run(t, "REDIS_URL=redis://"+p.Addr)
	status := do(t, p.Addr, "REDLOCK", "STATUS")
	t.Log(status[strings.Index(status, "Data backend"):])
	if !strings.Contains(status, "would be refused: 0.") || strings.Contains(status, "would move to the masters: 0.") {
		t.Fatal("want moves and no refusals in the dry run")
	}
	reset()
	moveUntil(t, p, "DATA")
	old := p
	p = start("--lock-keys")
	old.Kill()
	_ = direct.Close()
	moveUntil(t, p, "MASTERS")
	return p
}

func moveUntil(t *testing.T, p *harness.Proxy, side string) {
	t.Helper()
	eventually(t, 2*time.Minute, func() error { return moved(t, p.Addr, side) })
}

func startApp(t *testing.T, env []string, program string, args ...string) *harness.Process {
	t.Helper()
	app, err := harness.Start(program, args, env...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(app.Kill)
	return app
}

func runApp(t *testing.T, env []string, program string, args ...string) {
	t.Helper()
	app := startApp(t, env, program, args...)
	if code, err := app.Wait(5 * time.Minute); err != nil || code != 0 {
		t.Fatalf("%q with %q: exit code %d, %v\n%s", args, env, code, err, app.Log())
	}
}

func scriptApp(folder, interpreter, script string) func(*testing.T) application {
	return func(t *testing.T) application {
		path := filepath.Join(installApp(t, folder, map[string]string{"node": "npm", "php": "dpkg-query"}[interpreter], "--version"), script)
		return func(t *testing.T, env ...string) { runApp(t, env, interpreter, path) }
	}
}

func rqApp(t *testing.T) application {
	app := installApp(t, "django", "python3", "-c", "import venv, ensurepip")
	return func(t *testing.T, env ...string) {
		runApp(t, env, filepath.Join(app, ".venv/bin/python"), filepath.Join(app, "rq_jobs.py"))
	}
}

func celeryApp(t *testing.T) application {
	app := installApp(t, "django", "python3", "-c", "import venv, ensurepip")
	celery, python := filepath.Join(app, ".venv/bin/celery"), filepath.Join(app, ".venv/bin/python")
	return func(t *testing.T, env ...string) {
		env = append(env, "PYTHONPATH="+app, "PYTHONDONTWRITEBYTECODE=1")
		worker := startApp(t, env, celery, "-A", "shop", "worker", "--pool", "threads", "-c", "4", "-l", "warning")
		defer worker.Kill()
		beat := startApp(t, env, celery, "-A", "shop", "beat", "-S", "redbeat.RedBeatScheduler", "--pidfile=", "-l", "warning")
		defer beat.Kill()
		runApp(t, env, python, filepath.Join(app, "visit.py"))
		runApp(t, env, python, filepath.Join(app, "held.py"))
	}
}

// redissonApp uses the libraries of the Java client suite.
func redissonApp(t *testing.T) application {
	install := exec.Command("../clients/java/run.sh")
	install.Env = append(os.Environ(), "INSTALL_ONLY=1")
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("installing Redisson: %v\n%s", err, out)
	}
	return func(t *testing.T, env ...string) {
		runApp(t, env, "java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", "../clients/java/redisson3/target/lib/*", "../apps/redisson/App.java")
	}
}
