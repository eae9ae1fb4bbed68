package data

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestKnownLocksAreBounded(t *testing.T) {
	var r Redis
	prefix := strings.Repeat("k", 1<<10)
	for i := range 2 * maxKnownSize >> 10 {
		r.known.add(lockName{0, prefix + strconv.Itoa(i)}, time.Minute)
	}
	if n := len(r.known.expiry); n > maxKnownSize>>10 || !r.KnowsLock(0, prefix+"0") || r.KnowsLock(1, prefix+"0") {
		t.Errorf("%d keys are known, want the first ones, in their database only", n)
	}
	if r.ForgetLocks(); r.KnowsAnyLock() {
		t.Errorf("%d bytes remain", r.known.size.Load())
	}
}
