package cause

import (
	"fmt"
	"testing"
	"time"

	"redlock-proxy/integration/torture/ledger"
)

// duelScene is an acquire from second 1 to second 4, during which the proxies get a promise in turn.
func duelScene(proxies, promises int) scene {
	s := scene{kind: ledger.Slow, text: "found 1 1000000000 4000000000 SET k a NX -> +OK"}
	for i := range promises {
		at := time.Second + 1 + 3*time.Second*time.Duration(i)/time.Duration(promises)
		s.text += fmt.Sprintf("\nmaster %d %d HSET k promised %016d%020d", 1+i%3, at, i, i%proxies)
	}
	return s
}

func TestIsDuel(t *testing.T) {
	s := duelScene(3, 20)
	for want, all := range map[bool]scenes{
		true: {
			"three proxies": s,
			"two proxies":   duelScene(2, 20),
			"denied":        s.with("+OK", "$-1"),
		},
		false: {
			"error reply":           s.with("+OK", "-NOQUORUM"),
			"no reply":              s.with("+OK", ledger.Interrupted),
			"wrong reply":           s.as(ledger.Wrong),
			"lost lock":             s.as(ledger.Lost),
			"duel on another key":   s.with("HSET k", "HSET other"),
			"stall before the duel": s.with("found 1 1000000000", "found 1 0"),
			"stall after the duel":  s.with("4000000000", "5000000000"),
			"one proxy retries":     duelScene(1, 20),
			"few slow rounds":       duelScene(3, 6),
			"livelock":              duelScene(3, 151),
		},
	} {
		for name, s := range all {
			if got := IsDuel(s.parse()); got != want {
				t.Errorf("%s: got %v, want %v", name, got, want)
			}
		}
	}
}
