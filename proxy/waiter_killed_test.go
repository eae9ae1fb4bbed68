package proxy

import (
	"testing"
	"testing/synctest"
	"time"
)

// The acquire is first in its queue and has been handed over to the register, where it waits for the release.
func TestWaiterThatIsKilledBeforeItsHandoverLeavesTheQueue(t *testing.T) {
	countRounds(t, func(c roundCounter) {
		c.delayReleases()
		c.a.send(releasing + " k old\r\nREDLOCK LOCK k killed 60000 WAIT 30000")
		synctest.Wait()
		for _, s := range c.s.list() {
			s.pipeline.Kill()
		}
		began := time.Now()
		reply := newKeeper(c.t, c.s).line("REDLOCK LOCK k next 60000 WAIT 30000")
		if waited := time.Since(began); reply[0] != ':' || waited > time.Second {
			t.Errorf("got %s after %v, want the free lock at once", reply, waited)
		}
	}, "k")
}
