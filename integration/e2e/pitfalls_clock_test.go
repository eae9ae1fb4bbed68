package e2e

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// missing ends a test that this machine cannot run: CI must have everything.
func missing(t *testing.T, what string) {
	t.Helper()
	if os.Getenv("CI") != "" {
		t.Fatalf("CI lacks %s", what)
	}
	t.Skipf("this machine lacks %s", what)
}

// tool returns the path of a program that the test needs.
func tool(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		missing(t, name)
	}
	return path
}

// newClocks returns wall clocks for masters that can be stepped.
func newClocks(t *testing.T, n int) (clocks []*harness.Clock) {
	t.Helper()
	tool(t, "gcc")
	dir := t.TempDir()
	shim, err := harness.BuildClockShim(dir)
	if err != nil {
		t.Fatal(err)
	}
	for i := range n {
		clock, err := harness.NewClock(shim, filepath.Join(dir, fmt.Sprint("clock", i)))
		if err != nil {
			t.Fatal(err)
		}
		clocks = append(clocks, clock)
	}
	return clocks
}

// startMastersWithClocks is startMasters for three, of which the last ones have
// these clocks.
func startMastersWithClocks(t *testing.T, clocks ...*harness.Clock) masters {
	t.Helper()
	m := startMasters(t, 3-len(clocks))
	for _, clock := range clocks {
		r, err := harness.StartRedisWith(clock.Env(), t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { r.Kill() })
		m = append(m, r)
	}
	return m
}

// TestAMasterWhoseClockStepsKeepsNobodysLock: every version of Redis expires
// keys by the time of day, so an hour forwards takes all locks from a master.
// It is as if it had restarted: it does not vote until it has them again
// (pitfall 42). An hour back lets its copies live longer: they go with their
// release.
func TestAMasterWhoseClockStepsKeepsNobodysLock(t *testing.T) {
	for step, told := range map[time.Duration]string{time.Hour: "clock stepped", -time.Hour: "its clock stepped backward"} {
		t.Run(step.String(), func(t *testing.T) {
			clock := newClocks(t, 1)[0]
			m := startMastersWithClocks(t, clock)
			p := startProxy(t, m)
			c := dial(t, p.Addr)
			expect(t, c, "+OK", acquire("held", "mine", lockTTL)...)
			waitHeld(t, m, "held", "mine")
			do(t, m[1].Addr(), "DEL", "held") // it rests on masters 1 and 3
			clock.Step(step)
			noRival(t, c, 5) // some take an op-timeout
			waitLog(t, p, told)
			waitStanding(t, p.Addr, m[2], "votes")
			m[0].Kill()
			noRival(t, c, 3)
			expect(t, c, "+OK", acquire("new", "mine", lockTTL)...)
			expect(t, c, ":1", release("new", "mine")...)
		})
	}
}

// TestLocksGoOnWhateverClocksDo: the machine that all masters run on is set, or the
// proxy stood still, which looks the same; or one master after the other is set.
func TestLocksGoOnWhateverClocksDo(t *testing.T) {
	tier.Set(t, tier.Timing) // clock steps of 3 ms
	// (At first, until it has seen some answers, the proxy knows clocks less well.)
	steps := []time.Duration{0, 3 * time.Millisecond, -3 * time.Millisecond, time.Hour, -time.Hour}
	t.Run("all at once", func(t *testing.T) {
		clock := newClocks(t, 1)[0]
		p := startProxy(t, startMastersWithClocks(t, clock, clock, clock))
		for _, step := range steps {
			clock.Step(step)
			checkLocksGoOn(t, p, step)
		}
		// Slow replies can hide a small step on some masters, so one may be reported alone.
		const harmless = "keeps its vote: its clock stepped backward"
		if strings.Contains(strings.ReplaceAll(p.Log(), harmless, ""), "stepped") {
			t.Error("a master was blamed")
		}
	})
	t.Run("one after the other", func(t *testing.T) {
		clocks := newClocks(t, 3)
		m := startMastersWithClocks(t, clocks...)
		p := startProxy(t, m)
		for _, step := range steps {
			for i, clock := range clocks {
				clock.Step(step)
				checkLocksGoOn(t, p, step)
				waitStanding(t, p.Addr, m[i], "votes")
			}
		}
	})
}

func checkLocksGoOn(t *testing.T, p *harness.Proxy, step time.Duration) {
	t.Helper()
	c := dial(t, p.Addr)
	for i := range 50 {
		key := rand.Text() // two resyncs in a row can revive a released lock
		if got := on(t, c, acquire(key, "mine", lockTTL)...); got != "+OK" {
			t.Fatalf("stepped by %v: acquire %d: %s", step, i, got)
		}
		if got := on(t, c, release(key, "mine")...); got != ":1" {
			t.Fatalf("stepped by %v: release %d: %s", step, i, got)
		}
	}
}

// waitLog waits until a proxy's log says so.
func waitLog(t *testing.T, p *harness.Proxy, want string) {
	t.Helper()
	eventually(t, soon, func() error {
		if !strings.Contains(p.Log(), want) {
			return fmt.Errorf("the log does not say %q:\n%s", want, tail(p.Log(), 10))
		}
		return nil
	})
}

// TestTheProxysClockMayStep: an hour forwards and two back under load change
// nothing (pitfall 8). No preloaded library reaches a Go program, so the proxy
// is built with a package time whose Now can be told to show another time of
// day, on the same monotonic clock.
func TestTheProxysClockMayStep(t *testing.T) {
	tier.Set(t, tier.Timing) // bounds the time to an error
	m := startMasters(t, 3)
	p, clock := startProxyWithClock(t, m)
	quiet, c := dial(t, p.Addr), dial(t, p.Addr)
	expect(t, quiet, "+PONG", "PING")
	load := startLoad(t, p.Addr, 4, nothingElse)
	expect(t, c, "+OK", acquire("held", "mine", lockTTL)...)
	taken := time.Now()
	for i, moved := range []time.Duration{time.Hour, -time.Hour, 0} {
		moveClock(t, p, clock, moved)
		expect(t, c, "$-1", acquire("held", "rival", lockTTL)...)
		left := 60_000 - time.Since(taken).Milliseconds()
		if got := number(t, on(t, c, "PTTL", "held")); got > 60_000 || got < left-1000 {
			t.Errorf("clock at %v: PTTL is %d, want %d", moved, got, left)
		}
		checkALockLapses(t, c, fmt.Sprint("lapses:", i))
		checkClientList(t, c)
	}
	load.finish(t)
	expect(t, quiet, "+PONG", "PING") // nobody took it for idle
	expect(t, c, ":1", release("held", "mine")...)
	for i, moved := range []time.Duration{time.Hour, -time.Hour} {
		checkDeadline(t, p, m, fmt.Sprint("deadline:", i), func() { moveClock(t, p, clock, moved) })
	}
	if strings.Contains(p.Log(), "stepped") {
		t.Errorf("a master was blamed for the proxy's clock")
	}
}

// checkALockLapses takes a lock of 300 ms and waits for its end.
func checkALockLapses(t *testing.T, c *harness.Conn, key string) {
	t.Helper()
	start := time.Now()
	expect(t, c, "+OK", acquire(key, "a", "300")...)
	eventually(t, soon, func() error {
		if got := on(t, c, acquire(key, "b", lockTTL)...); got != "+OK" {
			return fmt.Errorf("acquire: %s", got)
		}
		return nil
	})
	if took := time.Since(start); took < 300*time.Millisecond {
		t.Errorf("%s lapsed after %v, want 300ms", key, took)
	}
	expect(t, c, ":1", release(key, "b")...)
}

// checkClientList wants no connection to be old or idle.
func checkClientList(t *testing.T, c *harness.Conn) {
	t.Helper()
	list, err := strconv.Unquote(on(t, c, "CLIENT", "LIST"))
	if err != nil {
		t.Fatal(err)
	}
	fields := 0
	for _, field := range strings.Fields(list) {
		name, value, _ := strings.Cut(field, "=")
		if name != "age" && name != "idle" {
			continue
		}
		fields++
		if seconds, err := strconv.Atoi(value); err != nil || seconds > 600 {
			t.Errorf("CLIENT LIST shows %s of a connection of this test", field)
		}
	}
	if fields < 2*6 {
		t.Errorf("CLIENT LIST shows %d ages, want two of each connection:\n%s", fields, list)
	}
}

// checkDeadline lets something happen while an acquire waits for a stalled majority. It must
// still be answered after the 3 s that docs/latency.md states.
func checkDeadline(t *testing.T, p *harness.Proxy, m masters, key string, happens func()) {
	t.Helper()
	m[0].Freeze()
	m[1].Freeze()
	c := dial(t, p.Addr)
	c.Queue(acquire(key, "t", lockTTL)...)
	start := time.Now()
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	happens()
	got, err := c.Read()
	took := time.Since(start)
	m[0].Thaw()
	m[1].Thaw()
	if err != nil || !orNoQuorum(got) {
		t.Errorf("acquire: got %s, error %v, want -UNAVAILABLE NOQUORUM …", got, err)
	}
	if want := 3 * opTimeout; took < want*9/10 || took > want+opTimeout {
		t.Errorf("acquire: answered after %v, want %v", took, want)
	}
	m.waitEmpty(t, soon)
}

// startProxyWithClock is startProxy for one whose time of day is moved with
// [moveClock].
func startProxyWithClock(t *testing.T, m masters) (p *harness.Proxy, clock string) {
	t.Helper()
	program, clock := buildWithClock(t)
	t.Setenv("WALL_CLOCK_FILE", clock)
	p, err := harness.StartProxy(program, m.addrs(), "--timeout", "30m")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Kill(); checkLog(t, p) })
	if err := p.WaitReady(soon); err != nil {
		t.Fatal(err)
	}
	return p, clock
}

// moveClock makes the proxy show another time of day, and waits until it does.
func moveClock(t *testing.T, p *harness.Proxy, file string, by time.Duration) {
	t.Helper()
	if err := os.WriteFile(file, []byte(strconv.FormatInt(int64(by/time.Second), 10)), 0o600); err != nil {
		t.Fatal(err)
	}
	eventually(t, soon, func() error {
		var seconds int64
		if _, err := fmt.Sscanf(do(t, p.Addr, "TIME"), `["%d"`, &seconds); err != nil {
			return err
		}
		if off := time.Until(time.Unix(seconds, 0).Add(-by)).Abs(); off > 5*time.Second {
			return fmt.Errorf("TIME is %v off", off)
		}
		return nil
	})
}

// What makes the time of day of a Go program move: a variable of package time
// that Now adds, in seconds, and a main package that sets it from a file.
const (
	reading = "	sec, nsec, mono := runtimeNow()\n"
	moving  = reading + "	sec += WallStep.Load()\n"

	stepVariable = `package time

import "sync/atomic"

var WallStep atomic.Int64
`
	stepReader = `package main

import (
	"os"
	"strconv"
	"time"
)

func init() {
	go func() {
		for ; ; time.Sleep(5 * time.Millisecond) {
			text, _ := os.ReadFile(os.Getenv("WALL_CLOCK_FILE"))
			if n, err := strconv.ParseInt(string(text), 10, 64); err == nil {
				time.WallStep.Store(n)
			}
		}
	}()
}
`
)

// buildWithClock builds the program so that the time of day it reads can be
// moved by the content of a file. The first time this takes as long as building
// the standard library.
func buildWithClock(t *testing.T) (program, clock string) {
	t.Helper()
	lib := filepath.Join(useLinkedGoRoot(t), "src", "time")
	text, err := os.ReadFile(filepath.Join(lib, "time.go"))
	if err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(string(text), reading); n != 1 {
		t.Fatalf("package time of this Go reads the clock in %d places as this test knows it, want 1", n)
	}
	dir := t.TempDir()
	program, err = harness.BuildWith("../..", dir, map[string]string{
		filepath.Join(lib, "time.go"):     strings.Replace(string(text), reading, moving, 1),
		filepath.Join(lib, "wallstep.go"): stepVariable,
		"wallstep.go":                     stepReader,
	})
	if err != nil {
		t.Fatal(err)
	}
	return program, filepath.Join(dir, "clock")
}

// useLinkedGoRoot makes the go command find its installation through a symbolic link, which it returns.
// A downloaded toolchain is in the module cache, whose files no overlay may replace.
func useLinkedGoRoot(t *testing.T) string {
	t.Helper()
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	link := filepath.Join(t.TempDir(), "go")
	if err := os.Symlink(strings.TrimSpace(string(root)), link); err != nil {
		t.Fatal(err)
	}
	t.Setenv("GOROOT", link)
	t.Setenv("GOTOOLCHAIN", "local")
	t.Setenv("PATH", filepath.Join(link, "bin")+string(os.PathListSeparator)+os.Getenv("PATH"))
	return link
}
