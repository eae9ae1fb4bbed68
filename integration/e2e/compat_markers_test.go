package e2e

import (
	"fmt"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// The tests in this file cover the state that release 0.5.0 introduced.

func TestUpgradeAndRollbackKeepStamps(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	forUpgradeAndRollback(t, harness.LastRelease, keepStamps)
}

// keepStamps restores two masters. Only the writer's stamps can reveal that to the reader.
func keepStamps(t *testing.T, writer, reader string) {
	m := startMasters(t, 3, persistent...)
	p := startReady(t, writer, m)
	waitReply(t, m, ":1", "EXISTS", stampKey)
	restore := takeImages(t, m[:2])
	expect(t, dial(t, p.Addr), "+OK", acquire("lock", "first", "600000")...)
	awaitStamps(t, m, 0, 3)
	p.Kill()
	restore()
	wantSetback(t, startProgram(t, reader, m.addrs()), 0)
}

// shareStamps restarts honest masters under both versions, and then under the reader alone.
func shareStamps(t *testing.T, writer, reader string) {
	m := startMasters(t, 3, persistent...)
	first := startReady(t, writer, m)
	expect(t, dial(t, first.Addr), "+OK", acquire("lock", "mine", "600000")...)
	waitReply(t, m, ":1", "EXISTS", stampKey)
	second := startReady(t, reader, m)
	awaitStamps(t, m, 0, 2)
	reboot(t, m, first, second)
	first.Kill()
	awaitStamps(t, m, 0, 2)
	reboot(t, m, second)
	expect(t, dial(t, second.Addr), ":1", release("lock", "mine")...)
	if strings.Contains(first.Log()+second.Log(), wentBack) {
		t.Error("an honest master was taken for a restored one")
	}
}

func TestUpgradeAndRollbackKeepForeignNote(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	forUpgradeAndRollback(t, harness.LastRelease, keepForeignNote)
}

func keepForeignNote(t *testing.T, writer, reader string) {
	m := startMasters(t, 3)
	startReady(t, writer, m)
	app := dial(t, m[0].Addr())
	expect(t, app, "+OK", "SET", "session", "v", "EX", "3600")
	for _, r := range m {
		awaitTextInReply(t, r.Addr(), "session", "GET", bookkeepingPrefix+"foreign")
	}

	p := startReady(t, reader, m, "--ignore-foreign-keys", "session") // so only the note can cause its warning
	awaitTextInReply(t, p.Addr, "Another program has written to the masters (keys: 1)", "REDLOCK", "STATUS")
	awaitTextInReply(t, p.Addr, `wrote "session" on `+m[0].Addr(), "REDLOCK", "STATUS")
	expect(t, app, `"v"`, "GET", "session")
}

func TestUpgradeAndRollbackKeepShownCopies(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	forUpgradeAndRollback(t, harness.LastRelease, keepShownCopies)
}

// keepShownCopies stops the writer just before it adopts a lock, and removes the frozen copies.
// The adoption could still arrive, so the reader must outbid it before it reports the key absent.
func keepShownCopies(t *testing.T, writer, reader string) {
	all, network := startMasters(t, 3), &breaker{trigger: "mine-appended"}
	p, m := network.startProxy(t, writer, all), all[:2]
	beside := dial(t, startReady(t, reader, all).Addr)
	all[2].Kill() // stops the scrub, and every reply now needs both other masters
	c := dial(t, p.Addr)
	expect(t, c, "+OK", acquire("lock", "mine", "600000")...)
	c.Queue("APPEND", "lock", "-appended")
	noError(t, c.Flush())
	network.wait(t)
	p.Kill()

	ballot := do(t, m[0].Addr(), "HGET", "lock", "promised")
	for _, r := range m {
		direct := dial(t, r.Addr())
		expect(t, direct, fmt.Sprintf(`[%s "mine" $-1]`, ballot), "HMGET", "lock", "showed", "copy", "accepted")
		expect(t, direct, ":3", "HDEL", "lock", "copy", "tag", "ends")
	}
	expect(t, beside, "$-1", "GET", "lock")
	for _, r := range m {
		if got := do(t, r.Addr(), "HGET", "lock", "promised"); got == ballot {
			t.Errorf("%s would still accept the adoption with the ballot %s", r.Addr(), ballot)
		}
	}
}

func TestUpgradeAndRollbackKeepCarryMarkers(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	forUpgradeAndRollback(t, harness.LastRelease, keepCarryMarkers)
}

// keepCarryMarkers kills the writer while a key is on both sides, once in each direction. The copies
// then differ, so the reader can finish only if it accepts the marker on the target.
func keepCarryMarkers(t *testing.T, writer, reader string) {
	const key, marker = "lock:count", "redlock-proxy:carried:{lock:count}"
	m, backend := startMasters(t, 3), startRedis(t)
	relays, addrs := relayed(t, masters{backend}) // all proxies must use the same address
	start := func(program, target string) *harness.Proxy {
		relays[0].Retarget(target)
		return startReady(t, program, m, "--data", addrs[0], "--lock-keys", "lock:*")
	}
	site := &carrySite{t: t, a: start(reader, backend.Addr())}
	eventually(t, soon, func() error { return moved(t, site.a.Addr, "DATA") })
	expect(t, dial(t, site.a.Addr), ":41", "INCRBY", key, "41")
	for _, tt := range []struct {
		to, lastStep         string // the step is the writer's last one on the backend
		onMasters, onBackend string // fields of the markers
		want                 string
	}{
		{"MASTERS", "delete", "phase", "mark", `"41"`},
		{"DATA", "write", "mark", "phase", `"42"`},
	} {
		network := &breaker{trigger: fmt.Sprintf("%s\r\n$%d\r\n%s", marker, len(tt.lastStep), tt.lastStep), delivers: tt.to == "DATA"}
		p := start(writer, network.listen(t, backend.Addr()))
		mover := dial(t, p.Addr)
		mover.Queue("REDLOCK", "MOVE", tt.to, "CARRY")
		noError(t, mover.Flush())
		network.wait(t)
		waitReply(t, masters{backend}, ":1", "HEXISTS", marker, tt.onBackend)
		p.Kill()
		site.a.Kill() // it may have connected through the breaker
		if n := m.storing(t, key, marker, tt.onMasters); n < 2 {
			t.Fatalf("%d masters have a marker with the field %q, want a quorum", n, tt.onMasters)
		}

		expect(t, dial(t, backend.Addr()), ":42", "INCR", key)
		site.a = start(reader, backend.Addr())
		c := dial(t, site.a.Addr)
		expect(t, c, tt.want, "GET", key)
		site.carry(tt.to) // release 0.12.0 also continues to carry
		expect(t, c, `["`+key+`"]`, "KEYS", "*")
	}
}
