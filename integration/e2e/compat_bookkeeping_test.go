package e2e

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// The tests in this file let one version act on the bookkeeping keys that another has stored.

const bookkeepingPrefix = "redlock-proxy:{redlock}:"

func TestUpgradeAndRollbackKeepFenceQueue(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	forUpgradeAndRollback(t, harness.LastRelease, keepFenceQueue)
}

func keepFenceQueue(t *testing.T, writer, reader string) {
	const queue, floor, entry = bookkeepingPrefix + "fence queue", bookkeepingPrefix + "fence floor", bookkeepingPrefix + "fence:first"
	m := startMasters(t, 3)
	var proxies [3]*harness.Conn
	for i, program := range []string{writer, reader, writer} {
		proxies[i] = dial(t, startReady(t, program, m).Addr)
	}
	m[2].Kill() // every reply now needs both other masters
	onMasters := func(want string, command ...string) {
		t.Helper()
		for _, r := range m[:2] {
			expect(t, dial(t, r.Addr()), want, command...)
		}
	}

	// A token from a day ahead, which no proxy exceeds by its clock.
	onMasters("+OK", "SET", floor, fmt.Sprint(time.Now().Add(24*time.Hour).UnixMicro()))
	first := fenceOnce(t, proxies[0], "first")
	onMasters(":1", "DEL", floor)
	onMasters(":1", "EXISTS", entry)
	onMasters(":1024", "HINCRBY", queue, "tail", "1023") // fills the queue

	fenceOnce(t, proxies[1], "second")
	onMasters(":0", "EXISTS", entry)
	if got := fenceOnce(t, proxies[2], "first"); got <= first {
		t.Errorf("got the token %d after %d", got, first)
	}
}

func TestUpgradeAndRollbackKeepRepairMarks(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	forUpgradeAndRollback(t, harness.LastRelease, keepRepairMarks)
}

func keepRepairMarks(t *testing.T, writer, reader string) {
	const (
		repaired, provisional = bookkeepingPrefix + "repaired:lock", bookkeepingPrefix + "provisional:lock"
		// The marks last for seconds. This extends them, or else removes the copy to cause a repair.
		pinMarks = `if redis.call('EXISTS', KEYS[2], KEYS[3]) < 2 then return -redis.call('DEL', KEYS[1]) end
			return redis.call('EXPIRE', KEYS[2], 600) + redis.call('EXPIRE', KEYS[3], 600)`
		setOrExtend = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('pexpire', KEYS[1], ARGV[2]) end
			return redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2])`
	)
	m := startMasters(t, 3)
	p, marked := startReady(t, writer, m), dial(t, m[2].Addr())
	expect(t, dial(t, p.Addr), "+OK", acquire("lock", "mine", "600000")...)
	waitReply(t, m, `"mine"`, "GET", "lock")
	eventually(t, soon, func() error {
		switch on(t, marked, "EVAL", pinMarks, "3", "lock", repaired, provisional) {
		case ":2":
			return nil
		case ":-1":
			expect(t, dial(t, p.Addr), `"mine"`, "GET", "lock") // notices the missing copy
		}
		return fmt.Errorf("%s has no repair marks", m[2].Addr())
	})
	p.Kill()

	c := dial(t, startReady(t, reader, m).Addr)
	m[0].Kill() // the quorum now needs the repaired copy
	expect(t, marked, ":1", "EXISTS", provisional)
	expect(t, c, `"mine"`, "GET", "lock")
	expect(t, marked, ":0", "EXISTS", provisional)

	renew := []string{"EVAL", setOrExtend, "1", "lock", "mine", "600000"}
	expectPart(t, on(t, c, renew...), "its copy was just repaired")
	expect(t, marked, ":1", "DEL", repaired) // ends the probation
	expect(t, c, ":1", renew...)
}

func TestUpgradeAndRollbackKeepStopNotes(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	forUpgradeAndRollback(t, harness.LastRelease, keepStopNotes)
}

func keepStopNotes(t *testing.T, writer, reader string) {
	const note, ready = bookkeepingPrefix + "verified", "redlock-proxy:{}:ready"
	m := startMasters(t, 3)
	runID := strconv.Quote(regexp.MustCompile(`run_id:(\w+)`).FindStringSubmatch(do(t, m[2].Addr(), "INFO", "server"))[1])
	relays, addrs := relayed(t, m[2:])
	first := startProgram(t, writer, append(m[:2].addrs(), addrs...))
	waitReply(t, m[2:], runID, "GET", ready)

	second := startReady(t, reader, m)
	eventually(t, soon, func() error { // a version that rejected the other's note would replace it
		before := do(t, m[0].Addr(), "GET", note)
		info := do(t, first.Addr, "INFO", "redlock") + do(t, second.Addr, "INFO", "redlock")
		if strings.Count(info, `ok_to_stop:1\r`) != 2 || !strings.Contains(before, "verified") || do(t, m[0].Addr(), "GET", note) != before {
			return fmt.Errorf("want both proxies to accept the note %s: %s", before, info)
		}
		return nil
	})

	relays[0].Close() // only the writer's note can tell the reader
	eventually(t, soon, func() error {
		if status := do(t, second.Addr, "REDLOCK", "STATUS"); !strings.Contains(status, "Not OK to stop a master: "+addrs[0]+" is down") {
			return fmt.Errorf("status does not report the master that the other proxy misses: %s", status)
		}
		return nil
	})
	waitReply(t, m[2:], `"no"`, "GET", ready)
	first.Kill()
	waitReply(t, m[2:], runID, "GET", ready)
}
