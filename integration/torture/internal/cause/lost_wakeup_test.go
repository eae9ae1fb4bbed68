package cause

import (
	"testing"

	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/internal/testenv/expected"
)

func TestUnansweredRelease(t *testing.T) {
	s := scene{kind: ledger.Asleep, text: `
		proxy 1 5 6 signal-release k s a -> :0
		proxy 1 10 20 signal-release k s b -> -NOQUORUM
		found 2 1 99 BLPOP s 0 -> no reply`}
	check(t, expected.UnansweredRelease, scenes{
		"error":    s,
		"no reply": s.with("-NOQUORUM", ledger.Interrupted),
		"element":  s.with("signal-release", "list-release"),
		"message":  s.with("signal-release", "publish-release"),
	})
	check(t, unexplained, scenes{
		"answered":              s.with("-NOQUORUM", ":0"),
		"an earlier one failed": s.with("-NOQUORUM", ":0", ":0", "-NOQUORUM"),
		"queue":                 s.with("signal-release", "release"),
		"semaphore":             s.with("signal-release", "RPUSH"),
		"the error itself":      s.as(ledger.Error),
		"a repeated element":    s.as(ledger.Wrong),
	})
}

// The times are in nanoseconds, and the release is sent at one second.
func TestUnannouncedWaiter(t *testing.T) {
	const written = `master 1 1004000000 HSET s accepted 7
		master 2 1004000000 HSET s accepted 7
		master 3 1004000000 HSET s accepted 7
		killed`
	s := scene{kind: ledger.Asleep, text: `
		proxy 2 990000000 991000000 CLIENT LIST ID 1 -> blocked
		proxy 1 1000000000 1002000000 signal-release k s a -> :0
		killed 1 1005000000 0
		found 2 980000000 9000000000 BLPOP s 0 -> no reply`}
	late := s.with("1005000000", "2000000000")
	check(t, expected.UnannouncedWaiter, scenes{
		"signal":                    s,
		"element":                   s.with("signal-release", "list-release"),
		"written, but not notified": s.with("killed", written),
		"slow write":                late,
		"written on a minority":     late.with("killed", "master 1 1004000000 HSET s accepted 7\nkilled"),
	})
	check(t, unexplained, scenes{
		"known waiter":          s.with("991000000", "800000000"),
		"waiter of that proxy":  s.with("proxy 2", "proxy 1"),
		"the proxy only pauses": s.with("killed", "failed"),
		"the other proxy dies":  s.with("killed 1", "killed 2"),
		"an earlier death":      s.with("1005000000", "5"),
		"written long before":   late.with("killed", written),
		"message":               s.with("signal-release", "publish-release"),
		"a stuck lock":          s.as(ledger.Stuck),
	})
}
