package e2e

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"redlock-proxy/integration/internal/tier"
)

// sprawlingJob starts a daemon, an orphan and a child, each in a group of its own. All but the
// daemon ignore SIGTERM and hold a flock on the file "guard".
const sprawlingJob = `setsid sh -c 'echo $$ >daemon; exec sleep 120' &
exec 9>guard; flock 9; echo $PPID >watchdog
(timeout 600 sh -c 'trap "" TERM; echo $$ >orphan; exec sleep 600' &)
timeout 600 sh -c 'trap "" TERM; echo $$ >child; exec sleep 600'; true`

// crowdedCaller shares its session with the job, and leaves children to the runner.
const crowdedCaller = `sleep 600 & echo $! >sibling
$SH -c 'sleep 600 & echo $! >inherited; timeout 600 sleep 600 & echo $! >grouped; echo $$ >runner; exec $LOCK $SH job'
echo $? >code; wait`

// loseJob returns once the runner has ended after a fault, and checks who has survived.
func (s site) loseJob(code int, fault func(site), env ...string) {
	s.write("job", sprawlingJob)
	s.start(crowdedCaller, env...)
	daemon, err := os.FindProcess(s.number("daemon"))
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = daemon.Kill() }()
	s.number("orphan")
	s.number("child")
	fault(s)
	if got := s.number("code"); got != code {
		s.t.Errorf("got exit code %d, want %d: %s", got, code, s.read("log"))
	}
	for name, want := range map[string]bool{"orphan": false, "child": false, "daemon": true, "sibling": true, "inherited": true, "grouped": true} {
		if got := running(s.number(name)); got != want {
			s.t.Errorf("the process %q runs: %v, want %v", name, got, want)
		}
	}
}

func TestRunStopsEveryDescendantAndNothingElse(t *testing.T) {
	t.Parallel()
	p := startProxy(t, startMasters(t, 3))
	for name, c := range map[string]struct {
		code  int
		fault func(site)
	}{
		"SIGTERM":         {143, func(s site) { signalEach(syscall.SIGTERM, s.number("runner")) }},
		"killed watchdog": {exitLost, func(s site) { signalEach(syscall.SIGKILL, s.number("watchdog")) }},
		"killed runner": {137, func(s site) {
			signalEach(syscall.SIGKILL, s.number("runner"))
			awaitEnd(s.t, s.number("watchdog"))
		}},
		"stopped watchdog": {143, func(s site) {
			signalEach(syscall.SIGSTOP, s.number("watchdog"))
			signalEach(syscall.SIGTERM, s.number("runner"))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inEachShell(t, p.Addr, func(s site) { s.loseJob(c.code, c.fault, "REDLOCK_KILL_AFTER=0s") })
		})
	}
}

func TestRunSparesTheOrphansOfItsCaller(t *testing.T) {
	tier.Set(t, tier.Timing) // the runner must see them within 2 s
	inEachShell(t, startProxy(t, startMasters(t, 3)).Addr, func(s site) {
		s.write("helper", `until [ -s watchdog ]; do sleep 0.02; done; timeout 600 sh -c 'echo $$ >orphan; exec sleep 600' &`)
		s.write("job", `(timeout 600 sh -c 'echo $$ >child; exec sleep 600' &); echo $PPID >watchdog; sleep 600`)
		runner := s.start(`$SH helper & exec $LOCK $SH job`)
		orphan, child := s.number("orphan"), s.number("child")
		time.Sleep(2 * time.Second) // the runner looks for them every second
		signalEach(syscall.SIGKILL, s.number("watchdog"))
		if awaitEnd(s.t, runner); !running(orphan) || running(child) {
			s.t.Errorf("the caller's orphan runs: %v; the job's: %v", running(orphan), running(child))
		}
	})
}

func TestLostLockOverridesTheRunnersFlags(t *testing.T) {
	tier.Set(t, tier.Timing) // must kill within a tenth of the lease
	m := startMasters(t, 3)
	other := startProxy(t, m)
	for name, fault := range map[string]func(site) (undo func()){
		"running command": func(s site) func() { return func() { s.await("log", "cannot renew") } },
		"graceful stop": func(s site) func() {
			signalEach(syscall.SIGTERM, s.number("runner"))
			s.await("log", "left running")
			return func() {}
		},
		"suspended runner": func(s site) func() {
			signalEach(syscall.SIGSTOP, s.number("runner"))
			return func() { signalEach(syscall.SIGCONT, s.number("runner")) }
		},
		"stalled watchdog": func(s site) func() { return stallMainThread(s.t, s.number("watchdog")) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := startProxy(t, m)
			site{t: t, dir: t.TempDir(), shell: "sh", proxy: p.Addr}.loseJob(exitLost, func(s site) {
				defer fault(s)()
				p.Kill()
				if code, log := runProxy(t, nil, "run", "--url", other.Addr, "--wait", s.dir, "--", "flock", "-n", s.dir+"/guard", "true"); code != 0 {
					t.Errorf("the next holder met the job: exit code %d, %s", code, log)
				}
			}, "REDLOCK_LEASE=5s", "REDLOCK_KILL_AFTER=1h", "REDLOCK_SIGNAL=command")
		})
	}
}

// stallMainThread stops it as a debugger does, which SIGCONT does not undo.
func stallMainThread(t *testing.T, pid int) (resume func()) {
	runtime.LockOSThread()
	if err := errors.Join(unix.PtraceSeize(pid), unix.PtraceInterrupt(pid)); err != nil {
		t.Fatal(err)
	}
	return func() { _ = unix.PtraceDetach(pid); runtime.UnlockOSThread() }
}

func TestRunStopsAProcessThatKeepsForking(t *testing.T) {
	t.Parallel()
	s := site{t: t, dir: t.TempDir(), shell: "sh", proxy: startProxy(t, startMasters(t, 3)).Addr}
	s.write("hop", `trap "" TERM; sh hop &`) // ends with the directory at the latest
	s.start(`$LOCK flock guard timeout 600 sh hop; flock -n guard true; echo $? >code`, "REDLOCK_KILL_AFTER=0s")
	if s.number("code") != 0 {
		t.Errorf("the job outlived the runner: %s", s.read("log"))
	}
}

func TestRunAsProcessOne(t *testing.T) {
	t.Parallel()
	if out, err := exec.Command("unshare", "-pf", "--mount-proc", "true").CombinedOutput(); err != nil && os.Getenv("CI") == "" {
		t.Skipf("needs a PID namespace: %v, %s", err, out)
	}
	p := startProxy(t, startMasters(t, 3))
	for flag, want := range map[string]string{"--mount-proc": `"sh"`, "": "process group"} {
		s := site{t: t, dir: t.TempDir(), shell: "sh", proxy: p.Addr}
		s.write("job", `{ kill -INT 1; sleep 600; true; } & wait`)
		s.start(`unshare -pf ` + flag + ` $LOCK sh job; echo $? >code`)
		if code := s.number("code"); code != 130 || s.held() {
			t.Errorf("%q: got exit code %d, and the lock is held: %v", flag, code, s.held())
		}
		s.await("log", want)
	}
}
