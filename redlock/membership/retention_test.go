package membership

import (
	"runtime"
	"testing"
	"weak"
)

// A proxy passes each plan's set to the next evaluation, at least once a second.
func TestPlanDoesNotRetainEarlierPlans(t *testing.T) {
	config := threeMasters
	config.Last = config.Evaluate(healthy(), nil).Set
	first := weak.Make(config.Last)
	config.Last = config.Evaluate(healthy(), nil).Set
	runtime.GC()
	if first.Value() != nil {
		t.Error("the first set is still reachable from the second")
	}
	runtime.KeepAlive(config.Last)
}
