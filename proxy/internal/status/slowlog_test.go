package status

import (
	"fmt"
	"testing"
)

func TestSlowlogKeepsTheLastOnes(t *testing.T) {
	j := &Journal{}
	for range SlowlogLength + 3 {
		j.slow.add(SlowCommand{})
	}
	all := j.Slow(-1)
	if len(all) != SlowlogLength || all[0].ID != SlowlogLength+2 || all[SlowlogLength-1].ID != 3 {
		t.Errorf("got %d from %d to %d, want the last %d", len(all), all[0].ID, all[len(all)-1].ID, SlowlogLength)
	}
	j.ForgetSlow()
	j.slow.add(SlowCommand{})
	if got := fmt.Sprint(len(j.Slow(5)), j.Slow(5)[0].ID); got != fmt.Sprint(1, SlowlogLength+3) {
		t.Errorf("after a reset: %s", got)
	}
}
