package masters

import (
	"fmt"
	"testing"
	"time"

	"redlock-proxy/redlock/internal/rules"
)

// A slow pass that began before a replacement must not keep reading the former member.
func TestSimulatedScrubFollowsAMembershipChange(t *testing.T) {
	f := newOneFault(0, rules.Off{})
	defer f.tasks.stop()
	for i := range 500 {
		f.try(0, 0, lockSwap(fmt.Sprint("k", i), "a"))
	}
	f.runFor(3 * time.Second)
	f.runChanges([]SetChange{{Add: f.spare(), Remove: f.master.name()}})
	f.runFor(3 * time.Second) // it stays until the resync has ended
	before := f.master.scanned
	f.runFor(time.Second)
	if report(t, 0, f.sim); before == 0 || f.master.scanned != before {
		t.Errorf("the scrub read %d keys of a member, and %d more after its removal", before, f.master.scanned-before)
	}
}
