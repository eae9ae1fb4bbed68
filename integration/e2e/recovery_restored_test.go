package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

const (
	stampKey = bookkeepingPrefix + "stamp"
	wentBack = "data went back"
)

// awaitStamps waits until every master's stamp in a database has changed n times. The proxy that
// wrote the last one knows the one before.
func awaitStamps(t *testing.T, m masters, db, n int) {
	t.Helper()
	conns, seen := make([]*harness.Conn, len(m)), make([]map[string]bool, len(m))
	for i, r := range m {
		conns[i], seen[i] = dialDB(t, r, db), map[string]bool{}
		defer func() { _ = conns[i].Close() }()
	}
	eventually(t, 2*soon, func() (err error) {
		for i, c := range conns {
			if seen[i][on(t, c, "GET", stampKey)] = true; len(seen[i]) <= n {
				err = fmt.Errorf("%s has had only the stamps %v", m[i].Addr(), seen[i])
			}
		}
		return err
	})
}

func directoryOf(t *testing.T, r *harness.Redis) string {
	t.Helper()
	return strings.Trim(strings.TrimPrefix(do(t, r.Addr(), "CONFIG", "GET", "dir"), `["dir" `), `"]`)
}

// takeImages copies the files of durable masters. The result restarts them together from those.
func takeImages(t *testing.T, m masters) (restore func()) {
	t.Helper()
	images := map[string]string{}
	for _, r := range m {
		dir := filepath.Join(directoryOf(t, r), "appendonlydir")
		images[dir] = t.TempDir()
		noError(t, os.CopyFS(images[dir], os.DirFS(dir)))
	}
	return func() {
		whileDown(t, m, func() {
			for dir, image := range images {
				noError(t, os.RemoveAll(dir))
				noError(t, os.CopyFS(dir, os.DirFS(image)))
			}
		})
	}
}

// takeSnapshots is takeImages for masters that keep their run_id, as reverted virtual machines do.
func takeSnapshots(t *testing.T, m masters) (revert func()) {
	t.Helper()
	waitReply(t, m, "+OK", "SAVE")
	return func() {
		for _, r := range m {
			c := dial(t, r.Addr())
			expect(t, c, "+OK", "MULTI")
			expect(t, c, "+QUEUED", "DEBUG", "RELOAD", "NOSAVE")
			expect(t, c, "+QUEUED", "CLIENT", "KILL", "TYPE", "normal")
			expectPart(t, on(t, c, "EXEC"), "[+OK :")
		}
	}
}

func whileDown(t *testing.T, m masters, f func()) {
	t.Helper()
	for _, r := range m {
		r.Kill()
	}
	f()
	for _, r := range m {
		noError(t, r.Start())
	}
}

func selected(t *testing.T, p *harness.Proxy, db int) *harness.Conn {
	t.Helper()
	c := dial(t, p.Addr)
	expect(t, c, "+OK", "SELECT", strconv.Itoa(db))
	return c
}

// waitReadmitted waits until the masters' current incarnations vote.
func waitReadmitted(t *testing.T, p *harness.Proxy, m masters) {
	t.Helper()
	for _, r := range m {
		_, run, _ := strings.Cut(do(t, r.Addr(), "INFO", "server"), "run_id:")
		eventually(t, soon, func() error {
			if record := do(t, r.Addr(), "GET", bookkeepingPrefix+"record"); !strings.Contains(record, run[:16]) || strings.Contains(record, "restoring") {
				return fmt.Errorf("%s has the record %s", r.Addr(), record)
			}
			return nil
		})
	}
	eventually(t, soon, func() error {
		if info := do(t, p.Addr, "INFO", "redlock"); strings.Count(info, `,reason=\r`) != len(m) {
			return fmt.Errorf("want %d voters: %s", len(m), info)
		}
		return nil
	})
}

// wantSetback checks that a proxy refuses a lock that restored masters have lost, and says why.
func wantSetback(t *testing.T, p *harness.Proxy, db int) {
	t.Helper()
	c := selected(t, p, db)
	eventually(t, soon, func() error {
		got := on(t, c, acquire("lock", "second", "600000")...)
		if got == "+OK" {
			t.Fatalf("a held lock was granted again in database %d", db)
		}
		for _, text := range []string{got, on(t, c, "REDLOCK", "STATUS"), p.Log()} {
			if !strings.Contains(text, wentBack) {
				return fmt.Errorf("want %q in %s", wentBack, text)
			}
		}
		return nil
	})
}

func TestRestoredMastersDoNotVote(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3, persistent...)
	p := startReady(t, binary, m)
	expect(t, selected(t, p, 3), "$-1", "GET", "lock")
	restore := takeImages(t, m)
	for _, db := range []int{0, 3} {
		expect(t, selected(t, p, db), "+OK", acquire("lock", "first", "600000")...)
	}
	awaitStamps(t, m, 3, 2)
	restore()
	wantSetback(t, p, 0)
	wantSetback(t, p, 3)
}

func TestRestoresAreNoticedByAnySurvivor(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	for name, tt := range map[string]struct {
		masters, db int
		take        func(*testing.T, masters) func()
		newProxy    bool
	}{
		"a proxy that does not use the database": {3, 3, takeImages, false},
		"a proxy, with the same run_id":          {2, 0, takeSnapshots, false},
		"a master":                               {2, 3, takeImages, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := startMasters(t, 3, append([]string{"--enable-debug-command", "local"}, persistent...)...)
			survivor, granter := startReady(t, binary, m), startReady(t, binary, m)
			c := selected(t, granter, tt.db)
			expect(t, c, "$-1", "GET", "lock")
			goBack := tt.take(t, m[:tt.masters])
			expect(t, c, "+OK", acquire("lock", "first", "600000")...)
			awaitStamps(t, m, tt.db, 6)
			if granter.Kill(); tt.newProxy {
				survivor.Kill()
			}
			if goBack(); tt.newProxy {
				survivor = startUnreadyProxy(t, m.addrs())
			}
			wantSetback(t, survivor, tt.db)
		})
	}
}

func TestASurvivorRevokesWhatANewProxyAdmitted(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	m := startMasters(t, 3, persistent...)
	p := startReady(t, binary, m)
	awaitStamps(t, m, 0, 1)
	restore := takeImages(t, m)
	expect(t, dial(t, p.Addr), "+OK", acquire("lock", "first", "600000")...)
	awaitStamps(t, m, 0, 2)
	p.Signal(syscall.SIGSTOP)
	restore()
	next := startReady(t, binary, m)
	awaitStamps(t, m, 0, 2)
	p.Thaw()
	wantSetback(t, p, 0)
	for _, r := range m {
		waitStanding(t, next.Addr, r, "delayed restart")
	}
}

// The images predate a membership change and two admissions.
func TestOneAdmitForceEndsARestore(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	all := startMasters(t, 4, persistent...)
	m, p, other := all[1:], startReady(t, binary, all), startReady(t, binary, all)
	restore := takeImages(t, m)
	change(t, p.Addr, "REMOVE", all[0].Addr())
	all[0].Kill()
	expect(t, dial(t, p.Addr), "+OK", acquire("lock", "first", "600000")...)
	reboot(t, m, p, other)
	awaitStamps(t, m, 0, 3)
	restore()
	for _, r := range m {
		waitStanding(t, p.Addr, r, wentBack)
		waitStanding(t, other.Addr, r, wentBack)
	}
	admit(t, p.Addr, "ALL", "FORCE")
	waitReadmitted(t, p, m)
	waitReadmitted(t, other, m)
	expect(t, dial(t, other.Addr), "+OK", acquire("next", "mine", "600000")...)
	reboot(t, m, p, other)
}

func TestOverlappingRestartsReviveNothing(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3, persistent...)
	p := startReady(t, binary, m)
	c := dial(t, p.Addr)
	for _, key := range []string{"released", "claimed", "held", "passed on"} {
		expect(t, c, "+OK", acquire(key, "first", "600000")...)
		waitReply(t, m, `"first"`, "GET", key)
	}
	awaitStamps(t, m, 0, 1)
	m[0].Kill()
	releaser := startProxy(t, m) // takes its repair backlog with it
	r := dial(t, releaser.Addr)
	expect(t, r, ":1", release("released", "first")...)
	expect(t, r, `"first"`, "GETDEL", "claimed")
	expect(t, r, ":1", release("passed on", "first")...)
	expect(t, r, "+OK", acquire("passed on", "second", "600000")...)
	releaser.Kill()
	whileDown(t, m[1:2], func() {
		waitStanding(t, p.Addr, m[2], "waiting for other masters")
		noError(t, m[0].Start())
		waitVoting(t, p, m[0])
	})
	waitReadmitted(t, p, m)
	for key, want := range map[string]string{"released": "$-1", "claimed": "$-1", "held": `"first"`, "passed on": `"second"`} {
		expect(t, c, want, "GET", key)
	}
	expect(t, c, ":2", "DBSIZE")
	expect(t, c, "[]", "KEYS", "*stamp")
	expectPart(t, on(t, c, "DEL", stampKey), "-ERR")
}
