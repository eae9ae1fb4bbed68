package e2e

import (
	"fmt"
	"testing"
)

func TestRunWithConsensusKeys(t *testing.T) {
	t.Parallel()
	m, dir := startMasters(t, 3), t.TempDir()
	a, b := startConsensusPair(t, m)
	holder := startJob(t, dir, untilDone+"; touch ended", "--url", a.Addr+","+b.Addr)
	awaitNumber(t, dir, "pid")
	awaitStoredAs(t, m, "job", storedInRegister)
	startJob(t, dir, "true", "--url", b.Addr).expect(t, exitHeld, fmt.Sprint("is held by process ", holder.PID()))
	next := startJob(t, dir, "test -e ended", "--url", b.Addr, "--wait", "10m")
	awaitPageParts(t, b, "/metrics", "_queue_length 1\n")

	a.Kill()
	m[0].Kill()
	touch(t, dir, "done")
	holder.expect(t, 0, "")
	next.expect(t, 0, "")
}
