package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// awaitRunners waits until a proxy has n connections of runners. One that has queued for a second has two.
func awaitRunners(t *testing.T, addr string, n int) {
	t.Helper()
	eventually(t, 3*soon, func() error {
		if list := do(t, addr, "CLIENT", "LIST"); strings.Count(list, "name=run:") != n {
			return fmt.Errorf("want %d runners in %s", n, list)
		}
		return nil
	})
}

func (j job) awaitMessage(t *testing.T, text string) {
	t.Helper()
	eventually(t, 3*soon, func() error {
		if !strings.Contains(j.Log(), text) {
			return fmt.Errorf("want %q in:\n%s", text, j.Log())
		}
		return nil
	})
}

func TestRunLeavesAHungProxy(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	hung, healthy := startProxy(t, m), startProxy(t, m)
	do(t, healthy.Addr, "SET", "job", "other", "NX", "PX", "600000")
	flags := []string{"--url", hung.Addr + "," + healthy.Addr, "--wait"}
	queued := startJob(t, t.TempDir(), "true", flags...)
	awaitRunners(t, hung.Addr, 2)
	hung.Signal(syscall.SIGSTOP)
	defer hung.Thaw()
	late := startJob(t, t.TempDir(), "true", flags...)
	do(t, healthy.Addr, "DEL", "job")
	queued.expect(t, 0, hung.Addr+": no reply")
	late.expect(t, 0, hung.Addr+": no reply")
}

func TestRunLeavesAHungProxyBehindABalancer(t *testing.T) {
	tier.Set(t, tier.Timing) // must retarget before the first probe
	m := startMasters(t, 3)
	hung, healthy := startProxy(t, m), startProxy(t, m)
	balancer, err := harness.StartRelay(hung.Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer balancer.Close()
	do(t, healthy.Addr, "SET", "job", "other", "NX", "PX", "600000")
	j := startJob(t, t.TempDir(), "true", "--url", balancer.Addr(), "--wait")
	awaitRunners(t, hung.Addr, 1)
	balancer.Retarget(healthy.Addr)
	awaitRunners(t, healthy.Addr, 1)
	hung.Signal(syscall.SIGSTOP)
	defer hung.Thaw()
	do(t, healthy.Addr, "DEL", "job")
	j.expect(t, 0, "although no other client holds the lock")
}

func TestRunKeepsItsPlaceInTheQueue(t *testing.T) {
	tier.Set(t, tier.Timing) // probes must be answered within 3 s
	p, dir := startProxy(t, startMasters(t, 3)), t.TempDir()
	do(t, p.Addr, "SET", "job", "other", "NX", "PX", "600000")
	j := startJob(t, dir, "true", "--url", p.Addr, "--wait")
	awaitRunners(t, p.Addr, 2)
	rival, err := harness.Start("redis-cli", []string{"-u", "redis://" + p.Addr, "REDLOCK", "LOCK", "job", "rival", "600000", "WAIT", "600000"})
	if err != nil {
		t.Fatal(err)
	}
	defer rival.Kill()
	time.Sleep(7 * time.Second) // beyond each of the runner's timeouts
	do(t, p.Addr, "DEL", "job")
	j.expect(t, 0, "")
	if _, err := rival.Wait(soon); err != nil || do(t, p.Addr, "GET", "job") != `"rival"` || j.Log() != "" {
		t.Errorf("the rival got %q, %v, and the runner said %q", rival.Log(), err, j.Log())
	}
}

func TestRunReportsEachCauseOnce(t *testing.T) {
	t.Parallel()
	m, nobody := startMasters(t, 3), freeAddr(t)
	refusing := startProxy(t, m, "--requirepass", "pw")
	j := startJob(t, t.TempDir(), "true", "--url", refusing.Addr+","+nobody, "--wait")
	j.awaitMessage(t, "connection refused")
	startJob(t, t.TempDir(), "true", "--url", nobody, "--wait", "400ms").expect(t, exitUnavailable, "connection refused")
	j.Signal(syscall.SIGTERM)
	j.expect(t, 143, "stopped waiting")
	if log := j.Log(); strings.Count(log, "NOAUTH") != 1 || strings.Count(log, "connection refused") != 1 {
		t.Errorf("want each cause once in:\n%s", log)
	}
	startJob(t, t.TempDir(), "true", "--url", refusing.Addr+","+startProxy(t, m).Addr).expect(t, 0, "NOAUTH")
}

func TestRunFollowsMoved(t *testing.T) {
	tier.Set(t, tier.Timing) // the slot map must change within 3 s
	all, dir := startClusterProxies(t, 2, startMasters(t, 3).addrs()), t.TempDir()
	var seed, owner clusterProxy
	eventually(t, 3*soon, func() error {
		for i := range all {
			if seed, owner = all[i], all[1-i]; strings.HasPrefix(do(t, seed.cluster, "GET", "job"), "-MOVED") {
				return nil
			}
		}
		return errors.New("no proxy redirects")
	})
	j := startJob(t, dir, untilDone, "--url", seed.cluster)
	awaitNumber(t, dir, "pid")
	owner.Kill() // the seed still redirects to it for a while
	startJob(t, dir, "true", "--url", seed.cluster).expect(t, exitHeld, "is held by process")
	awaitRenewal(t, seed.Addr)
	touch(t, dir, "done")
	j.expect(t, 0, "")
}

func TestRunIsDeniedDespiteAWaitRule(t *testing.T) {
	t.Parallel()
	p := startProxy(t, startMasters(t, 3), "--wait", "job=1h")
	startJob(t, t.TempDir(), "true", "--url", p.Addr, "--hold-at-least", "1h").expect(t, 0, "")
	startJob(t, t.TempDir(), "true", "--url", p.Addr).expect(t, exitHeld, "is held")
}

func TestRunChecksThatTheUserMayRenew(t *testing.T) {
	t.Parallel()
	dir, rules := t.TempDir(), "user default on nopass ~* +@all\n"
	users := map[string]int{"eval": exitRefused, "get": exitRefused, "pexpire": exitRefused, "ping": 0} // by the command that they lack
	for user := range users {
		rules += fmt.Sprintf("user %s on >pw ~job +redlock|lock +eval +get +pexpire +del +select -%[1]s\n", user)
	}
	if err := os.WriteFile(filepath.Join(dir, "acl"), []byte(rules), 0o600); err != nil {
		t.Fatal(err)
	}
	p := startProxy(t, startMasters(t, 3), "--aclfile", filepath.Join(dir, "acl"))
	for user, code := range users {
		startJob(t, dir, "touch "+user, "--url", "redis://"+user+":pw@"+p.Addr).expect(t, code, "")
		if _, err := os.Stat(filepath.Join(dir, user)); (err == nil) != (code == 0) {
			t.Errorf("without %s, the command ran: %v", user, err == nil)
		}
		expect(t, dial(t, p.Addr), ":0", "EXISTS", "job")
	}
}
