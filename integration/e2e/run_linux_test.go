package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// The exit codes of "redlock-proxy run".
const exitRefused, exitUnavailable, exitLost, exitHeld = 64, 69, 70, 75

// job is a shell script under the lock "job". Its working directory is dir.
type job struct {
	*harness.Process
	dir string
}

func startJob(t *testing.T, dir, script string, flags ...string) job {
	t.Helper()
	return startJobWith(t, binary, dir, script, flags...)
}

// startJobWith is startJob with another build as the runner.
func startJobWith(t *testing.T, program, dir, script string, flags ...string) job {
	t.Helper()
	p, err := harness.Start(program, slices.Concat([]string{"run"}, flags, []string{"job", "--", "sh", "-c", `cd "$0"; ` + script, dir}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	return job{p, dir}
}

func (j job) expect(t *testing.T, want int, text string) {
	t.Helper()
	if code, err := j.Wait(3 * soon); err != nil || code != want || !strings.Contains(j.Log(), text) {
		t.Fatalf("got exit code %d, %v, want %d and %q in:\n%s", code, err, want, text, j.Log())
	}
}

// awaitNumber waits until a script has written a number to a file.
func awaitNumber(t *testing.T, dir, name string) (n int) {
	t.Helper()
	eventually(t, 3*soon, func() error {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err == nil {
			n, err = strconv.Atoi(strings.TrimSpace(string(text)))
		}
		return err
	})
	return n
}

func touch(t *testing.T, dir, name string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
		t.Fatal(err)
	}
}

// running reports whether a process exists and is no zombie.
func running(pid int) bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && !strings.Contains(string(stat), ") Z ")
}

const (
	// untilDone runs until the file "done" exists.
	untilDone = `echo $$ >pid; until [ -e done ]; do sleep 0.02; done`
	// stubborn leaves a process that only SIGKILL ends.
	stubborn = `sh -c 'trap "" TERM; echo $$ >stubborn; exec sleep 600' & until [ -s stubborn ]; do sleep 0.02; done; `
)

func TestRunExitCodes(t *testing.T) {
	p := startProxy(t, startMasters(t, 3), "--requirepass", "pw", "--data", startRedis(t).Addr(), "--lock-keys", "job")
	url, dir := "redis://:pw@"+p.Addr, t.TempDir()
	port, err := harness.FreePort()
	if err != nil {
		t.Fatal(err)
	}
	nobody := harness.LocalAddr(port)
	startJob(t, dir, `echo out; echo err >&2; exit 3`, "--url", nobody+","+url).expect(t, 3, "out\nerr\n")
	startJob(t, dir, `kill -USR1 $$`, "--url", url+"/2").expect(t, 128+int(syscall.SIGUSR1), "")
	startJob(t, dir, `touch ran`, "--url", nobody).expect(t, exitUnavailable, "connection refused")
	startJob(t, dir, `touch ran`, "--url", p.Addr, "--password", "wrong", "--wait").expect(t, exitRefused, "WRONGPASS")
	for want, args := range map[int][]string{exitRefused: {"cache", "--", "touch", dir + "/ran"}, 127: {"job", "--", dir + "/none"}, 126: {"job", "--", dir}} {
		if code, log := runProxy(t, []string{"REDLOCK_URL=" + url}, append([]string{"run"}, args...)...); code != want {
			t.Errorf("%q: got exit code %d, want %d:\n%s", args, code, want, log)
		}
	}

	holder := startJob(t, dir, untilDone, "--url", url)
	awaitNumber(t, dir, "pid")
	startJob(t, dir, `touch ran`, "--url", url, "--wait", "50ms").expect(t, exitHeld, fmt.Sprintf(`"job" is held by process %d on `, holder.PID()))
	touch(t, dir, "done")
	holder.expect(t, 0, "")

	c := dial(t, p.Addr)
	expect(t, c, "+OK", "AUTH", "pw")
	expect(t, c, "+OK", "CLIENT", "SETNAME", "worker-7")
	expect(t, c, "+OK", "SET", "job", "secret", "NX", "PX", "600000")
	startJob(t, dir, `touch ran`, "--url", url).expect(t, exitHeld, ` worker-7"`)
	if _, err := os.Stat(dir + "/ran"); err == nil {
		t.Error("a command ran without the lock")
	}
}

func TestRunWithTLS(t *testing.T) {
	p := newPKI(t)
	_, addr := startTLSProxy(t, p)
	startJob(t, t.TempDir(), `echo ran`, "--url", "rediss://"+addr,
		"--tls-ca-cert-file", p.File, "--tls-cert-file", p.client.Cert, "--tls-key-file", p.client.Key).expect(t, 0, "ran")
}

func TestRunHoldsAtLeast(t *testing.T) {
	p := startProxy(t, startMasters(t, 3))
	startJob(t, t.TempDir(), `exit 1`, "--url", p.Addr, "--hold-at-least", "1h").expect(t, 1, "")
	if ttl, err := strconv.Atoi(do(t, p.Addr, "TTL", "job")[1:]); err != nil || ttl < 3000 || ttl > 3600 {
		t.Errorf("the lock has %d s left, %v, want almost an hour", ttl, err)
	}
}

func TestRunForwardsSignalsAndStopsLeftovers(t *testing.T) {
	t.Parallel()
	p, dir := startProxy(t, startMasters(t, 3)), t.TempDir()
	j := startJob(t, dir, `trap 'exit 9' TERM; `+stubborn+untilDone, "--url", p.Addr, "--kill-after", "1s")
	awaitNumber(t, dir, "pid")
	waiter := startJob(t, dir, `test ! -e /proc/$(cat stubborn)`, "--url", p.Addr, "--wait")
	j.Signal(syscall.SIGTERM)
	j.expect(t, 9, "")
	waiter.expect(t, 0, "")
	if got := do(t, p.Addr, "EXISTS", "job"); got != ":0" {
		t.Errorf("the lock was not released: %s", got)
	}
}

func TestCommandDoesNotOutliveItsLock(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(job, *harness.Proxy, masters){
		"killed runner":    func(j job, _ *harness.Proxy, _ masters) { j.Signal(syscall.SIGKILL) },
		"suspended runner": func(j job, _ *harness.Proxy, _ masters) { j.Signal(syscall.SIGSTOP) },
		"hung proxy":       func(_ job, p *harness.Proxy, _ masters) { p.Signal(syscall.SIGSTOP) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m, dir := startMasters(t, 3), t.TempDir()
			p, other := startProxy(t, m), startProxy(t, m)
			j := startJob(t, dir, stubborn+untilDone, "--url", p.Addr, "--lease", "8s")
			awaitNumber(t, dir, "pid")
			fault(j, p, m)
			// A process that was killed keeps no memory map, even before it is reaped.
			startJob(t, dir, `! grep -qs . /proc/$(cat stubborn)/maps /proc/$(cat pid)/maps`, "--url", other.Addr, "--wait").expect(t, 0, "")
			if j.Signal(syscall.SIGCONT); name != "killed runner" {
				j.expect(t, exitLost, `lost the lock "job"`)
			}
			p.Signal(syscall.SIGCONT)
		})
	}
}

func TestRunStopsTheCommandIfItsLockIsDeleted(t *testing.T) {
	t.Parallel()
	p, dir := startProxy(t, startMasters(t, 3)), t.TempDir()
	j := startJob(t, dir, stubborn+untilDone, "--url", p.Addr, "--lease", "6s")
	awaitNumber(t, dir, "pid")
	do(t, p.Addr, "DEL", "job")
	j.expect(t, exitLost, "it was deleted or has expired")
	if running(awaitNumber(t, dir, "stubborn")) {
		t.Error("a process of the command survived")
	}
}

// awaitRenewal waits until the TTL of "job" grows.
func awaitRenewal(t *testing.T, addr string) {
	t.Helper()
	least := 1 << 30
	eventually(t, soon, func() error {
		ttl, err := strconv.Atoi(do(t, addr, "PTTL", "job")[1:])
		if err != nil || ttl < least+100 {
			least = min(least, max(ttl, 1))
			return fmt.Errorf("the lock is not renewed: PTTL %d, %v", ttl, err)
		}
		return nil
	})
}

func TestRunContinuesDuringAMigration(t *testing.T) {
	t.Parallel()
	p, dir := startProxy(t, startMasters(t, 3), "--data", startRedis(t).Addr(), "--lock-keys", "job"), t.TempDir()
	j := startJob(t, dir, untilDone, "--url", p.Addr)
	awaitNumber(t, dir, "pid")
	if reply := do(t, p.Addr, "REDLOCK", "MOVE", "DATA"); strings.HasPrefix(reply, "-") {
		t.Fatal(reply)
	}
	awaitRenewal(t, p.Addr)
	touch(t, dir, "done")
	j.expect(t, 0, "")
	startJob(t, dir, `true`, "--url", p.Addr).expect(t, exitUnavailable, "REDLOCK MOVE MASTERS")
}

// racer fails if another one runs. The kernel releases its flock when its last process has ended.
// The third, sixth and ninth racers wait for a fault.
const racer = `exec 9>guard; flock -n 9 || exit 1
echo $REDLOCK_FENCING_TOKEN >>tokens; n=$(wc -l <tokens)
case $n in 3|6|9) cut -d' ' -f4 /proc/$PPID/stat >runner$n; until [ -e done$n ]; do sleep 0.02; done; esac`

func TestTwentyRunnersRace(t *testing.T) {
	tier.Set(t, tier.Timing) // must fail over within a lease
	m, dir := startMasters(t, 3), t.TempDir()
	proxies := []*harness.Proxy{startProxy(t, m), startProxy(t, m)}
	jobs, first := map[int]job{}, map[int]int{}
	for i := range 20 {
		j := startJob(t, dir, racer, "--url", proxies[i%2].Addr+","+proxies[1-i%2].Addr, "--wait", "--lease", "8s")
		jobs[j.PID()], first[j.PID()] = j, i%2
	}

	doomed := first[awaitNumber(t, dir, "runner3")]
	proxies[doomed].Kill()
	awaitRenewal(t, proxies[1-doomed].Addr)
	touch(t, dir, "done3")

	killed := awaitNumber(t, dir, "runner6")
	jobs[killed].Kill()

	lost := awaitNumber(t, dir, "runner9")
	m[0].Freeze()
	m[1].Freeze()
	jobs[lost].expect(t, exitLost, `lost the lock "job"`)
	m[0].Thaw()
	m[1].Thaw()

	for pid, j := range jobs {
		if pid != killed && pid != lost {
			j.expect(t, 0, "")
		}
	}
	text, err := os.ReadFile(dir + "/tokens")
	tokens := strings.Fields(string(text))
	if err != nil || !slices.IsSorted(tokens) || len(slices.Compact(tokens)) != 20 {
		t.Errorf("want 20 increasing fencing tokens, got %v:\n%s", err, text)
	}
}
