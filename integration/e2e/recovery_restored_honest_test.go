package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// reboot restarts masters together with all their data. They must vote again without a warning.
func reboot(t *testing.T, m masters, proxies ...*harness.Proxy) {
	t.Helper()
	var before []int
	for _, p := range proxies {
		before = append(before, strings.Count(p.Log(), "a master's "+wentBack))
	}
	whileDown(t, m, func() {})
	for i, p := range proxies {
		if waitReadmitted(t, p, m); strings.Count(p.Log(), "a master's "+wentBack) > before[i] {
			t.Error("a reboot was taken for a restore")
		}
	}
}

// startHonest starts a proxy that must never report a restore, and waits for its first stamps.
// It holds a lock, so that a delayed restart would outlast the test.
func startHonest(t *testing.T, m masters, addrs []string, flags ...string) *harness.Proxy {
	t.Helper()
	p := startProxyOn(t, addrs, flags...)
	t.Cleanup(func() {
		if strings.Contains(p.Log(), wentBack) {
			t.Error("an honest master was taken for a restored one")
		}
	})
	expect(t, dial(t, p.Addr), "+OK", acquire(p.Addr, "mine", "600000")...)
	awaitStamps(t, m, 0, 1)
	return p
}

func TestHonestRestartsAreNoRestores(t *testing.T) {
	tier.Set(t, tier.Slow)
	t.Parallel()
	for name, test := range map[string]func(*testing.T){
		"upgrade from release 0.4.0": rebootDuringUpgrade,
		"beside the last release":    func(t *testing.T) { forUpgradeAndRollback(t, harness.LastRelease, shareStamps) },
		"membership changes":         rebootAfterChanges,
		"swapped addresses":          rebootWithSwappedAddresses,
		"ADMIT FORCE":                rebootAfterForce,
		"second bootstrap":           rebootAfterSecondBootstrap,
		"appendfsync everysec":       restartWithoutLastWrites,
		"minimal ACL":                rebootWithMinimalACL,
		"OOM and MISCONF":            rebootAfterRejectedWrites,
	} {
		t.Run(name, func(t *testing.T) { t.Parallel(); test(t) })
	}
}

// rebootDuringUpgrade restarts masters that have no stamps yet, while no proxy runs.
func rebootDuringUpgrade(t *testing.T) {
	m := startMasters(t, 3, persistent...)
	old := startReady(t, releasedBinary(t, harness.UnstampedRelease), m)
	expect(t, dial(t, old.Addr), "+OK", acquire("lock", "mine", "600000")...)
	waitReply(t, m, ":0", "EXISTS", stampKey)
	whileDown(t, m, old.Kill)
	p := startHonest(t, m, m.addrs())
	waitReadmitted(t, p, m)
	reboot(t, m, p)
}

func rebootAfterChanges(t *testing.T) {
	m := startMasters(t, 5, persistent...)
	startReady(t, binary, m[:3]).Kill()
	p := startHonest(t, m[:3], m.addrs())
	change(t, p.Addr, "ADD", m[3].Addr())
	waitReadmitted(t, p, m[:4])
	reboot(t, m[:4], p)
	change(t, p.Addr, "REMOVE", m[0].Addr())
	waitReadmitted(t, p, m[1:4])
	reboot(t, m[1:4], p)
	change(t, p.Addr, "REPLACE", m[1].Addr(), m[4].Addr())
	waitReadmitted(t, p, m[2:])
	reboot(t, m[2:], p)
}

func rebootWithSwappedAddresses(t *testing.T) {
	m := startMasters(t, 3, persistent...)
	relays, addrs := relayed(t, m)
	p := startHonest(t, m, addrs)
	noError(t, m[0].Restart()) // gives it a higher serial and stamp than the others
	waitReadmitted(t, p, m)
	awaitStamps(t, m, 0, 1)
	for i, relay := range relays {
		relay.Retarget(m[(i+1)%len(m)].Addr())
	}
	reboot(t, m, p)
}

func rebootAfterForce(t *testing.T) {
	m := startMasters(t, 3, persistent...)
	p, other := startHonest(t, m, m.addrs()), startHonest(t, m, m.addrs())
	waitReply(t, m[:2], "+OK", "FLUSHALL")
	for _, r := range m[:2] {
		waitStanding(t, p.Addr, r, "delayed restart")
	}
	admit(t, p.Addr, "ALL", "FORCE")
	waitReadmitted(t, other, m)
	reboot(t, m, p, other)
}

// rebootAfterSecondBootstrap forms the same quorum again, unseen by a proxy that knows its stamps.
func rebootAfterSecondBootstrap(t *testing.T) {
	m := startMasters(t, 3, persistent...)
	p := startHonest(t, m, m.addrs())
	awaitStamps(t, m, 0, 2)
	p.Signal(syscall.SIGSTOP)
	for _, r := range m {
		do(t, r.Addr(), "CLIENT", "KILL", "TYPE", "normal")
	}
	waitReply(t, m, "+OK", "FLUSHALL")
	second := startHonest(t, m, m.addrs())
	p.Thaw()
	waitReadmitted(t, p, m)
	reboot(t, m, p, second)
}

func restartWithoutLastWrites(t *testing.T) {
	m := startMasters(t, 3, "--appendonly", "yes", "--appendfsync", "everysec")
	p := startHonest(t, m, m.addrs())
	crash := takeImages(t, m[:1])
	awaitStamps(t, m, 0, 2)
	crash()
	waitReadmitted(t, p, m)
}

func rebootWithMinimalACL(t *testing.T) {
	file := filepath.Join(t.TempDir(), "users.acl")
	noError(t, os.WriteFile(file, []byte("user redlock "+documentedMasterACL(t)+"\n"), 0o600))
	m := startMasters(t, 3, append([]string{"--aclfile", file}, persistent...)...)
	p := startHonest(t, m, m.addrs(), "--masters-username", "redlock", "--masters-password", "secret")
	reboot(t, m, p)
	awaitStamps(t, m, 0, 3)
	waitReply(t, m, "[]", "ACL", "LOG")
}

func rebootAfterRejectedWrites(t *testing.T) {
	m := startMasters(t, 3, persistent...)
	p := startHonest(t, m, m.addrs())
	waitReply(t, m[:1], "+OK", "CONFIG", "SET", "maxmemory", "1")
	noError(t, os.Mkdir(filepath.Join(directoryOf(t, m[1]), "dump.rdb"), 0o700)) // makes snapshots fail
	waitReply(t, m[1:2], "+OK", "CONFIG", "SET", "save", "3600 1")
	do(t, m[1].Addr(), "BGSAVE")
	eventually(t, soon, func() error {
		if status := do(t, p.Addr, "REDLOCK", "STATUS"); !strings.Contains(status, "MISCONF") {
			return errors.New(status)
		}
		return nil
	})
	awaitStamps(t, masters{m[0], m[2]}, 0, 2)
	reboot(t, m, p)
}
