package redlock

import (
	"testing"
	"time"
)

// startOnSlowMasters starts an acquire that can show its token, at the default timeout. The masters
// have just become slow, so the proxy has no estimate of their latency.
func startOnSlowMasters(t *testing.T) (*handDriven, *Op) {
	h := newHandDriven(t, 3)
	h.q = New(Config{Masters: h.q.masters, Clock: h, Rand: h.q.rand})
	swap := acquireOf("a")
	swap.Shows = true
	return h, h.start(swap)
}

func TestSlowPinWaitsForTheDecidingMaster(t *testing.T) {
	const latency = 100 * time.Millisecond
	h, op := startOnSlowMasters(t)
	h.readBare()
	h.pass(latency)
	h.hasGrant(0, grantX)
	h.absent(2)
	h.pass(latency)
	h.hasGrant(1, grantX)
	h.wantDone(1)
	h.wantShown("a", op)
	h.wantNoCalls()
}

// The lock is released before its pin arrives. A late attempt would have no time to renew its grant.
func TestAcquireStaysDeniedIfItsPinFailsLate(t *testing.T) {
	for latency, retries := range map[time.Duration]bool{700 * time.Millisecond: true, 800 * time.Millisecond: false} {
		t.Run(latency.String(), func(t *testing.T) {
			h, op := startOnSlowMasters(t)
			h.pass(latency)
			h.readBare()
			h.pass(latency)
			if h.all(h.absent); retries {
				h.wantDone(0)
				h.all(h.created)
			}
			h.wantDone(1)
			if out := op.Outcome; out.Err != nil || out.Applied != retries || (out.Case == CaseOther) == retries || out.State.Value != nil {
				t.Errorf("got %+v, want a grant after a retry, and otherwise a denial that shows no token", out)
			}
		})
	}
}
