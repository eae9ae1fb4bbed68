package e2e

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// The tests in this file back the statements of docs/upgrading.md with released binaries.

func releasedBinary(t *testing.T, commit string) string {
	t.Helper()
	program, err := harness.BuildRelease("../..", commit)
	if err != nil {
		t.Fatal(err)
	}
	return program
}

func startReady(t *testing.T, program string, m masters, flags ...string) *harness.Proxy {
	t.Helper()
	p := startProgram(t, program, m.addrs(), flags...)
	for _, r := range m {
		waitVoting(t, p, r)
	}
	return p
}

// waitVoting waits until a master votes in every database that the proxy uses.
func waitVoting(t *testing.T, p *harness.Proxy, r *harness.Redis) {
	t.Helper()
	eventually(t, soon, func() error {
		_, rest, _ := strings.Cut(do(t, p.Addr, "INFO", "redlock"), "name="+r.Addr()+",")
		if line, _, _ := strings.Cut(rest, `\r`); !strings.Contains(line, ",votes=1,") || !strings.HasSuffix(line, ",reason=") {
			return fmt.Errorf("master %s: %s", r.Addr(), line)
		}
		return nil
	})
}

func dataBackendFlags(backend *harness.Redis) []string {
	return []string{"--data", "redis://" + backend.Addr(), "--lock-keys", "lock:*,kept:*,wanted:*,{*}:lock:*"}
}

// fleet is two proxies over three masters.
type fleet struct {
	masters masters
	proxies [2]*harness.Proxy
	book    addressBook
	flags   []string
}

func startFleet(t *testing.T, program string, flags ...string) *fleet {
	t.Helper()
	return startFleetOn(t, startMasters(t, 3), program, flags...)
}

func startFleetOn(t *testing.T, m masters, program string, flags ...string) *fleet {
	t.Helper()
	f := &fleet{masters: m, flags: flags}
	for i := range f.proxies {
		f.proxies[i] = startReady(t, program, f.masters, flags...)
		f.book.addrs = append(f.book.addrs, f.proxies[i].Addr)
	}
	return f
}

// underLoad calls work while clients extend some locks and compete for others.
func (f *fleet) underLoad(t *testing.T, work func()) {
	t.Helper()
	kept := keep(t, 10, (&roamer{book: &f.book}).do)
	defer func() { kept.finish(t, dial(t, f.proxies[0].Addr)) }()
	rivals := startRivalry(t, &f.book)
	defer func() {
		if rivals.finish(t); rivals.granted == 0 {
			t.Error("the load acquired no lock")
		}
	}()
	work()
}

// roll replaces one proxy at a time. It checks a new proxy, an old one and a new one again,
// so each version sees what the other's check changed.
func (f *fleet) roll(t *testing.T, program string, check func(*harness.Proxy)) {
	t.Helper()
	for i, old := range f.proxies {
		f.proxies[i] = startReady(t, program, f.masters, f.flags...)
		check(f.proxies[i])
		if i == 0 {
			check(old)
		}
		f.book.set(i, f.proxies[i].Addr)
		stopGracefully(t, old)
	}
}

func stopGracefully(t *testing.T, p *harness.Proxy) {
	t.Helper()
	p.Signal(syscall.SIGTERM)
	if code, err := p.Wait(soon); err != nil || code != 0 {
		t.Errorf("got exit code %d and error %v, want 0", code, err)
	}
}

// wipe restarts a master without its data and waits until it is resynchronised.
func (f *fleet) wipe(t *testing.T, r *harness.Redis) {
	t.Helper()
	restartAll(t, masters{r})
	for _, db := range []int{0, 3, 15} {
		c := dialDB(t, r, db)
		eventually(t, soon, func() error {
			if on(t, c, "EXISTS", membershipRecordKey) != ":1" {
				return fmt.Errorf("%s is not readmitted in database %d", r.Addr(), db)
			}
			return nil
		})
		_ = c.Close()
	}
	for _, p := range f.proxies {
		waitVoting(t, p, r)
	}
}

// inventory is the state that a test has stored, one generation per call of store.
type inventory struct {
	kinds       []storedState
	generations int
}

func (v *inventory) store(t *testing.T, p *harness.Proxy) {
	t.Helper()
	for _, s := range v.kinds {
		s.run(t, p, v.generations, s.store...)
	}
	v.generations++
}

func (v *inventory) verify(t *testing.T, p *harness.Proxy) {
	t.Helper()
	for generation := range v.generations {
		v.verifyGeneration(t, p, generation)
	}
}

func (v *inventory) verifyGeneration(t *testing.T, p *harness.Proxy, generation int) {
	t.Helper()
	for _, s := range v.kinds {
		s.run(t, p, generation, s.verify...)
	}
}

// removeLast removes the latest generation. The next store reuses its keys and tokens.
func (v *inventory) removeLast(t *testing.T, p *harness.Proxy) {
	t.Helper()
	v.generations--
	for _, s := range v.kinds {
		s.run(t, p, v.generations, s.remove...)
		s.run(t, p, v.generations, "EXISTS @ -> :0")
	}
}

// TestUpgradeAndRollback lets each version read, change, remove and resynchronise what the
// other one stored.
func TestUpgradeAndRollback(t *testing.T) {
	t.Parallel()
	old := releasedBinary(t, harness.LastRelease)
	f := startFleet(t, old, "--consensus-keys", "consensus:*")
	stored, fenced := inventory{kinds: append(format4State(), storedWatchedLock())}, regrantedLock{key: "fenced"}
	for i, program := range []string{binary, old, binary} {
		t.Logf("rolling to %s", program)
		stored.store(t, f.proxies[0]) // stays until the end
		stored.store(t, f.proxies[1])
		fenced.regrant(t, f.proxies[1], f.proxies[1])
		f.underLoad(t, func() {
			f.roll(t, program, func(p *harness.Proxy) {
				stored.verify(t, p)
				fenced.verify(t, p)
				fenced.regrant(t, p, f.proxies[0])
				if lines := linesAbout(p, "record format"); len(lines) > 0 {
					t.Errorf("got %q, want no upgrade of a quorum in format 4", lines)
				}
			})
		})
		stored.removeLast(t, f.proxies[0])
		f.wipe(t, f.masters[i])
	}
	stored.verify(t, f.proxies[0])
	for stored.generations > 0 {
		stored.removeLast(t, f.proxies[0])
	}
}

func TestUpgradeAndRollbackDuringMigration(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	old, backend := releasedBinary(t, harness.LastRelease), startRedis(t)
	f := startFleet(t, old, dataBackendFlags(backend)...)
	before, after := interruptMigration(t, f.proxies[0])
	f.underLoad(t, func() {
		for _, program := range []string{binary, old, binary} {
			f.roll(t, program, func(p *harness.Proxy) {
				awaitPhase(t, p, "masters") // the first new proxy completes the move
				before.run(t, p, 0, before.verify...)
				after.run(t, p, 0, after.verify...)
				expectPart(t, do(t, backend.Addr(), "KEYS", "lock:*"), "[]")
			})
		}
	})
	before.run(t, f.proxies[0], 0, before.remove...)
	after.run(t, f.proxies[0], 0, after.remove...)
}

// interruptMigration leaves an earlier release's move without CARRY unfinished. One lock is held on the data
// backend since before it began, and one on the masters.
func interruptMigration(t *testing.T, p *harness.Proxy) (before, after storedState) {
	t.Helper()
	before, after = storedLock("lock:before", 0, "mine"), storedLock("lock:after", 0, "mine")
	if err := moved(t, p.Addr, "DATA"); err != nil {
		t.Fatal(err)
	}
	before.run(t, p, 0, before.store...)
	if moved(t, p.Addr, "MASTERS") == nil {
		t.Fatal("the migration finished although a lock is held on the data backend")
	}
	after.run(t, p, 0, after.store...)
	return before, after
}

const membershipRecordKey = "redlock-proxy:{redlock}:record"

// waitRecords waits until the membership record of every master contains want.
func waitRecords(t *testing.T, m masters, want string) {
	t.Helper()
	for _, r := range m {
		eventually(t, soon, func() error {
			if got := strings.ReplaceAll(do(t, r.Addr(), "GET", membershipRecordKey), `\"`, `"`); !strings.Contains(got, want) {
				return fmt.Errorf("got record %s, want it to contain %s", got, want)
			}
			return nil
		})
	}
}
