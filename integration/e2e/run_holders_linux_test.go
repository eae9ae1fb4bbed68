package e2e

import (
	"errors"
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

// inSlot records its slot in a file, and runs until the file "done" exists.
const inSlot = `echo $REDLOCK_SLOT >slot; ` + untilDone

// holdSlot starts a job in its own directory, and waits until it has the given slot.
func holdSlot(t *testing.T, want int, flags ...string) job {
	t.Helper()
	j := startJob(t, t.TempDir(), inSlot, flags...)
	j.expectSlot(t, want)
	return j
}

func (j job) expectSlot(t *testing.T, want int) {
	t.Helper()
	if got := awaitNumber(t, j.dir, "slot"); got != want {
		t.Fatalf("got slot %d, want %d:\n%s", got, want, j.Log())
	}
}

func (j job) finish(t *testing.T) {
	t.Helper()
	touch(t, j.dir, "done")
	j.expect(t, 0, "")
}

// awaitTurn waits until the job is the waiter that polls the slots.
func (j job) awaitTurn(t *testing.T, addr string) {
	t.Helper()
	eventually(t, soon, func() error {
		if holder := do(t, addr, "GET", "{job}:turn"); !strings.Contains(holder, fmt.Sprintf(":%d ", j.PID())) {
			return fmt.Errorf("the turn is held by %s", holder)
		}
		return nil
	})
}

func holdersFlags(addr string, holders int, more ...string) []string {
	return append([]string{"--url", addr, "--holders", strconv.Itoa(holders)}, more...)
}

func TestRunAdmitsAtMostItsHolders(t *testing.T) {
	t.Parallel()
	const holders, runners = 3, 9
	const script = `echo start $REDLOCK_SLOT $REDLOCK_FENCING_TOKEN >>log; echo 1 >slot$REDLOCK_SLOT; ` + untilDone + `; sleep 0.1; echo end $REDLOCK_SLOT 0 >>log`
	m, dir := startMasters(t, 3), t.TempDir()
	addrs := []string{startProxy(t, m).Addr, startProxy(t, m).Addr}
	var jobs []job
	for i := range runners {
		jobs = append(jobs, startJob(t, dir, script, holdersFlags(addrs[i%2], holders, "--wait")...))
	}
	for slot := 1; slot <= holders; slot++ {
		awaitNumber(t, dir, fmt.Sprint("slot", slot))
	}
	touch(t, dir, "done")
	for _, j := range jobs {
		j.expect(t, 0, "")
	}
	log, held, fences := read(t, filepath.Join(dir, "log")), map[int]bool{}, map[int]int64{}
	for line := range strings.Lines(log) {
		var event string
		var slot int
		var fence int64
		if _, err := fmt.Sscan(line, &event, &slot, &fence); err != nil || slot < 1 || slot > holders {
			t.Fatalf("%q: %v", line, err)
		}
		if event == "start" && (held[slot] || fence <= fences[slot]) {
			t.Fatalf("%q has a held slot or an old fencing token in:\n%s", line, log)
		}
		held[slot], fences[slot] = event == "start", max(fence, fences[slot])
	}
	if got := strings.Count(log, "start"); got != runners {
		t.Errorf("%d of %d commands ran", got, runners)
	}
}

func TestRunNamesAllHolders(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	a, b := startProxy(t, m).Addr, startProxy(t, m).Addr
	plain, second := holdSlot(t, 1, "--url", a), holdSlot(t, 2, holdersFlags(b, 2)...)
	for _, flags := range [][]string{holdersFlags(a, 2), holdersFlags(b, 2, "--wait", "300ms")} {
		denied := startJob(t, t.TempDir(), "true", flags...)
		denied.expect(t, exitHeld, fmt.Sprintf(`"job" is held by process %d on `, plain.PID()))
		denied.expect(t, exitHeld, fmt.Sprintf(`, process %d on `, second.PID()))
	}
	plain.finish(t)
	nested := fmt.Sprintf(`%s run --url %s --holders 3 job -- sh -c 'echo slot $REDLOCK_SLOT'`, binary, b)
	startJob(t, t.TempDir(), nested, "--url", a).expect(t, 0, "slot 3\n")
	do(t, a, "DEL", "{job}:2")
	touch(t, second.dir, "done")
	second.expect(t, exitLost, `lost the lock "{job}:2"`)
}

func TestRunHoldersWaitInOrder(t *testing.T) {
	tier.Set(t, tier.Timing) // the turn must be renewed within 3 s
	m := startMasters(t, 3)
	addrs := []string{startProxy(t, m).Addr, startProxy(t, m).Addr}
	holdSlot(t, 1, holdersFlags(addrs[0], 2)...)
	previous := holdSlot(t, 2, holdersFlags(addrs[1], 2)...)
	waiters := []job{startJob(t, t.TempDir(), inSlot, holdersFlags(addrs[0], 2, "--wait")...)}
	waiters[0].awaitTurn(t, addrs[1])
	for i, connections := 1, []int{2, 1}; i <= 4; i++ { // long enough for the turn to need renewals
		waiters = append(waiters, startJob(t, t.TempDir(), inSlot, holdersFlags(addrs[i%2], 2, "--wait")...))
		connections[i%2] += 2
		awaitRunners(t, addrs[i%2], connections[i%2])
	}
	startJob(t, t.TempDir(), "true", holdersFlags(addrs[1], 2, "--wait", "100ms")...).expect(t, exitHeld, `"job" is held by process`)
	for _, next := range waiters {
		previous.finish(t)
		next.expectSlot(t, 2)
		previous = next
	}
}

func TestRunOutlastsADeadHolderAndADeadWaiter(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	m := startMasters(t, 3)
	a, b := startProxy(t, m).Addr, startProxy(t, m).Addr
	alive, dead := holdSlot(t, 1, holdersFlags(a, 2)...), holdSlot(t, 2, holdersFlags(b, 2, "--lease", "6s")...)
	stopped := startJob(t, t.TempDir(), inSlot, holdersFlags(b, 2, "--wait")...)
	stopped.awaitTurn(t, a)
	stopped.Signal(syscall.SIGTERM)
	stopped.expect(t, 143, `stopped waiting for "job"`)
	killed := startJob(t, t.TempDir(), inSlot, holdersFlags(a, 2, "--wait")...)
	killed.awaitTurn(t, b)
	next := startJob(t, t.TempDir(), inSlot, holdersFlags(b, 2, "--wait")...)
	pid := awaitNumber(t, dead.dir, "pid")
	killed.Signal(syscall.SIGKILL)
	dead.Signal(syscall.SIGKILL)
	if next.expectSlot(t, 2); running(pid) {
		t.Error("the dead holder's command is still running")
	}
	next.finish(t)
	alive.finish(t)
}

func TestRunSkipsASlotWithoutAQuorum(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	addr := startProxy(t, m).Addr
	urls := addr + "," + freeAddr(t) // the second proxy has failed together with a master
	m[2].Kill()
	expect(t, dial(t, addr), "+OK", "SET", "job", "orphan", "NX", "PX", "600000")
	expect(t, dial(t, m[1].Addr()), ":1", "DEL", "job")
	if reply := do(t, addr, "GET", "job"); !strings.HasPrefix(reply, "-UNAVAILABLE NOQUORUM") {
		t.Fatalf("the masters agree on slot 1: %s", reply)
	}
	holdSlot(t, 2, holdersFlags(urls, 2)...)
	startJob(t, t.TempDir(), "true", holdersFlags(urls, 2)...).expect(t, exitHeld, "is held")
}

func TestRunReportsAnOutageWhilePolling(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	a, b := startProxy(t, m).Addr, startProxy(t, m).Addr
	keys := []string{"job", "{job}:2"}
	for _, key := range keys {
		expect(t, dial(t, a), "+OK", "SET", key, "other", "NX", "PX", "600000")
	}
	monitor := dial(t, a)
	expect(t, monitor, "+OK", "MONITOR")
	j := startJob(t, t.TempDir(), inSlot, holdersFlags(a+","+b, 2, "--wait")...)
	eventually(t, soon, func() error {
		if line, err := monitor.Read(); !strings.Contains(line, `"MGET"`) {
			return errors.Join(err, errors.New("the runner does not poll yet"))
		}
		return nil
	})
	m[1].Freeze()
	m[2].Freeze()
	j.awaitMessage(t, `warning: still trying to acquire "job": `)
	j.awaitMessage(t, "NOQUORUM")
	startJob(t, t.TempDir(), "true", holdersFlags(b, 2, "--wait", "100ms")...).expect(t, exitUnavailable, `cannot acquire "job": `)
	m[1].Thaw()
	m[2].Thaw()
	eventually(t, soon, func() error {
		if reply := do(t, b, "DEL", keys[1]); strings.HasPrefix(reply, "-") {
			return fmt.Errorf("DEL: %s", reply)
		}
		return nil
	})
	j.expectSlot(t, 2)
}

func TestRunHoldersNeedTheirKeys(t *testing.T) {
	t.Parallel()
	dir, rules := t.TempDir(), "user default on nopass ~* +@all\n"
	for user, more := range map[string]string{"complete": "~{job}:* +mget", "no-keys": "+mget", "no-mget": "~{job}:*"} {
		rules += fmt.Sprintf("user %s on >pw ~job +redlock|lock +eval +get +pexpire +del +select %s\n", user, more)
	}
	if err := os.WriteFile(filepath.Join(dir, "acl"), []byte(rules), 0o600); err != nil {
		t.Fatal(err)
	}
	p := startProxy(t, startMasters(t, 3), "--aclfile", filepath.Join(dir, "acl"), "--data", startRedis(t).Addr(), "--lock-keys", "job,{a}:job,{b}:job*,*2],{c}?1?2?:*")
	for _, key := range []string{"job", "{a}:job", "{b}:job", "{a}[1,2]", "{c}[1,2]"} {
		expect(t, dial(t, p.Addr), "+OK", "SET", key, "other", "NX", "PX", "600000")
	}
	const permissions, badName = "+mget and the keys {LOCK}:*", "an empty hash tag or a lone brace"
	for _, tt := range []struct {
		user, name string
		code       int
		want       string
	}{
		{"complete", "job", 0, "slot 2"},
		{"no-keys", "job", exitRefused, permissions},
		{"no-mget", "job", exitRefused, permissions},
		{"default", "{b}:job", 0, "slot 2"},
		{"default", "{a}:job", exitRefused, "add the pattern {a}:job:* to --lock-keys"},
		{"default", "{a}[1,2]", exitRefused, "add the pattern {a}?1?2?:* to --lock-keys"},
		{"default", "{c}[1,2]", 0, "slot 2"},
		{"default", "{}job", exitRefused, badName},
		{"default", "{job", exitRefused, badName},
		{"default", "job}", exitRefused, badName},
	} {
		for _, wait := range []string{"0s", "1h"} {
			flags := holdersFlags("redis://"+tt.user+":pw@"+p.Addr, 2, "--wait", wait)
			code, log := runProxy(t, nil, slices.Concat([]string{"run"}, flags, []string{tt.name, "--", "sh", "-c", "echo slot $REDLOCK_SLOT"})...)
			if code != tt.code || !strings.Contains(log, tt.want) {
				t.Errorf("%s locks %s with --wait %s: got exit code %d, want %d and %q in:\n%s", tt.user, tt.name, wait, code, tt.code, tt.want, log)
			}
		}
	}
}

func TestRunHoldersOnTheClusterPort(t *testing.T) {
	t.Parallel()
	all := startClusterProxies(t, 2, startMasters(t, 3).addrs())
	for _, p := range all {
		awaitNodes(t, dial(t, p.cluster), all[0].cluster, all[1].cluster)
	}
	for i, p := range all { // one of them redirects
		first, second := holdSlot(t, 1, holdersFlags(p.cluster, 2)...), holdSlot(t, 2, holdersFlags(all[1-i].cluster, 2)...)
		startJob(t, t.TempDir(), "true", holdersFlags(p.cluster, 2)...).expect(t, exitHeld, ", process ")
		waiter := startJob(t, t.TempDir(), inSlot, holdersFlags(p.cluster, 2, "--wait")...)
		waiter.awaitTurn(t, p.Addr)
		second.finish(t)
		waiter.expectSlot(t, 2)
		waiter.finish(t)
		first.finish(t)
	}
}

func TestUpgradeAndRollbackKeepSlots(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	forUpgradeAndRollback(t, harness.LastRelease, keepSlots)
	stateTests{"slots": keepSlots}.upgradeFrom(t, harness.NoConsensusRelease, harness.NoHandoverRelease,
		harness.UnanchoredRelease, harness.RDBPreambleRelease, harness.DualFormatRelease)
}

// keepSlots lets one version's runner wait for a slot that another's holds. If they named the
// slots differently, the lock would have too many holders.
func keepSlots(t *testing.T, writer, reader string) {
	addr := startProxy(t, startMasters(t, 3)).Addr
	expect(t, dial(t, addr), "+OK", acquire("job", "other", lockTTL)...)
	holder := startJobWith(t, writer, t.TempDir(), inSlot, holdersFlags(addr, 2)...)
	holder.expectSlot(t, 2)
	startJobWith(t, reader, t.TempDir(), "true", holdersFlags(addr, 2)...).expect(t, exitHeld, "is held by")
	waiter := startJobWith(t, reader, t.TempDir(), inSlot, holdersFlags(addr, 2, "--wait")...)
	waiter.awaitTurn(t, addr)
	holder.finish(t)
	waiter.expectSlot(t, 2)
	waiter.finish(t)
}
