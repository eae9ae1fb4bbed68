//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// build is where everything is installed, from integration.
const build = "clients/upstream/.build"

// suite is the tests of one library.
type suite struct {
	name, version string
	install       func() error
	dir           func() (string, error) // where its tests run
	command       []string
	startsRedis   bool // the tests start redis-server themselves
	alone         bool // the tests need an idle machine
	expected      []expectedFailure
}

var potteryFailures = []expectedFailure{{
	test:       "tests/test_redlock.py::TestRedlock::test_releaseunlockedlock_repr",
	message:    `assert "ReleaseUnlockedLock\(.*socket_timeout=1,.*, redis_errors=\[\]\)" == "ReleaseUnlockedLock\(.*"`,
	why:        "one expects the repr of an older redis-py",
	onRedisToo: true,
}}

const shortDeadline = "the library gives up an acquire after its TTL of 5 ms"

// redislockFailures occur on a busy machine, in the first acquire of each test.
var redislockFailures = []expectedFailure{
	{test: "TestLock_Refresh_retry_failure", message: `redislock_test\.go:242: context deadline exceeded`, why: shortDeadline},
	{test: "TestLock_Refresh_expired", message: `redislock_test\.go:310: context deadline exceeded`, why: shortDeadline},
	{test: "TestLock_Release_expired", message: `redislock_test\.go:321: context deadline exceeded`, why: shortDeadline},
}

func suites() []suite {
	return []suite{
		python("redis-py", "redis", "8.2.1", nil,
			"tests/test_lock.py", "tests/test_asyncio/test_lock.py"),
		pottery(),
		// Without Sentinel, and a server at a socket of its own.
		python("django-redis", "django_redis", "7.0.0", nil, "tests/test_backend.py", "-k", "test_lock and not sentinel and not usock"),
		pythonRedisLock(),
		golang("bsm/redislock", "github.com/bsm/redislock", "0.10.0", false, redislockFailures),
		ours("redlock", "5.0.0-beta.2", "node", nil, "node", "redlock.cjs"),
		ours("celery-once", "3.0.1", "python", nil, ".venv-redis8/bin/python", "queue_once.py"),
		golang("redsync", "github.com/go-redsync/redsync/v4", "4.18.1", true, nil),
	}
}

// python is a suite for pytest that the source package of a library has. With -vv,
// its summary does not shorten messages.
func python(name, source, version string, expected []expectedFailure, args ...string) suite {
	dir := filepath.Join(build, source+"-"+version)
	return suite{
		name: name, version: version, expected: expected, install: installPython,
		dir:     func() (string, error) { return dir, nil },
		command: append([]string{"../venv/bin/python", "-m", "pytest", "-rA", "-vv", "--tb=short", "-p", "no:cacheprovider", "-o", "addopts=", "-o", "asyncio_mode=auto"}, args...),
	}
}

// pottery runs alone, because test_contention needs all its contenders to finish within a TTL of
// 200 ms. On a busy machine a late contender acquires the expired lock, also on plain Redis.
func pottery() suite {
	s := python("pottery", "pottery", "3.0.1", potteryFailures, "tests/test_redlock.py", "tests/test_aioredlock.py")
	s.alone = true
	return s
}

// pythonRedisLock starts a server for each test. It leaves out the repetitions under gevent and eventlet.
func pythonRedisLock() suite {
	// The suite treats warnings as errors, and Python warns of a fork in pytest's threaded workers.
	const allowFork = "ignore:This process:DeprecationWarning"
	s := python("python-redis-lock", "python_redis_lock", "4.0.1", nil, "-W", allowFork,
		"tests", "-k", "not gevent and not eventlet", "-n", "4", "-o", "asyncio_default_fixture_loop_scope=function")
	s.command = append([]string{"env", "PYTHONPATH=tests", "DJANGO_SETTINGS_MODULE=test_project.settings"}, s.command...)
	s.startsRedis = true
	return s
}

// installPython makes one environment for all suites, and unpacks their sources.
func installPython() error {
	return run("clients/upstream", "./python.sh")
}

// ours is a suite for a library whose package has none. It tests the same things, with
// what the scenarios of its language have installed.
func ours(name, version, language string, expected []expectedFailure, program, file string) suite {
	dir := filepath.Join("clients", language)
	return suite{
		name: name, version: version, expected: expected,
		install: func() error { return run(dir, "env", "INSTALL_ONLY=1", "./run.sh") },
		dir:     func() (string, error) { return dir, nil },
		command: []string{program, filepath.Join("../upstream", file)},
	}
}

// golang is a suite of a Go module.
func golang(name, module, version string, startsRedis bool, expected []expectedFailure) suite {
	program, _ := filepath.Abs(filepath.Join(build, filepath.Base(name)+".test"))
	source := func() (string, error) {
		out, err := exec.Command("go", "mod", "download", "-json", module+"@v"+version).Output()
		var got struct{ Dir string }
		if err == nil {
			err = json.Unmarshal(out, &got)
		}
		return got.Dir, err
	}
	return suite{
		name: name, version: version, expected: expected, startsRedis: startsRedis, dir: source,
		command: []string{program, "-test.v"},
		install: func() error {
			dir, err := source()
			if err != nil {
				return err
			}
			return run(dir, "go", "test", "-c", "-o", program, ".")
		},
	}
}

func run(dir, program string, args ...string) error {
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", program, err, out)
	}
	return nil
}

// report is a suite's outcome on both servers.
type report struct {
	suite
	plain, proxy outcome
	unexpected   []string
	reasons      []string // of those that were to be expected
	err          error
}

func (s suite) compare(env []string) (r report) {
	r.suite = s
	if r.plain, r.err = s.run(onRedis, env); r.err != nil {
		return r
	}
	if r.proxy, r.err = s.run(onProxy, env); r.err != nil {
		return r
	}
	r.judge()
	return r
}

func (r *report) row() string {
	return fmt.Sprintf("| %s %s | %d | %d | %d | %s |", r.suite.name, r.version,
		len(r.plain.passed)+len(r.plain.failed), len(r.plain.passed), len(r.proxy.passed), strings.Join(r.reasons, "; "))
}

func (s suite) run(server string, env []string) (o outcome, err error) {
	dir, err := s.dir()
	if err != nil {
		return o, err
	}
	if s.startsRedis {
		server = onNothing + server
	}
	cmd, err := inNetwork(append([]string{"-inside", server, "--"}, s.command...)...)
	if err != nil {
		return o, err
	}
	cmd.Dir, cmd.Env, cmd.WaitDelay = dir, env, time.Second
	tooLong := time.AfterFunc(5*time.Minute, func() { cmd.Process.Signal(os.Interrupt) })
	defer tooLong.Stop()
	out, _ := cmd.CombinedOutput() // that tests fail is no error
	o = parseOutcome(string(out))
	if len(o.passed) == 0 {
		return o, fmt.Errorf("no test passed on %s\n%s", server, o.output)
	}
	return o, nil
}
