package data

import (
	"slices"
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
	if n := len(r.known.seen); n > maxKnownSize>>10 || !r.KnowsLock(0, prefix+"0") || r.KnowsLock(1, prefix+"0") {
		t.Errorf("%d keys are known, want the first ones, in their database only", n)
	}
	if r.ForgetLocks(); r.KnowsAnyLock() {
		t.Errorf("%d bytes remain", r.known.size.Load())
	}
}

func TestRecheckCoversASampleAndTheLocksThatAreDue(t *testing.T) {
	var r Redis
	for i := range 20 * recheckSample {
		r.known.add(lockName{0, strconv.Itoa(i)}, -time.Millisecond)
	}
	r.known.add(lockName{0, "wanted"}, -time.Millisecond)
	r.known.add(lockName{0, "renewed"}, time.Minute)
	if n := len(r.known.toCheck(time.Now())[0]); n != recheckSample {
		t.Errorf("an idle proxy checks %d keys, want %d", n, recheckSample)
	}

	r.KnowsLock(0, "wanted")
	for range 2 { // the first check gets no answer
		keys := r.known.toCheck(time.Now().Add(31 * time.Second))[0]
		if len(keys) != recheckSample+2 || !slices.Contains(keys, "wanted") || !slices.Contains(keys, "renewed") {
			t.Errorf("got %d keys, want the sample, the wanted lock and the one whose TTL is half over", len(keys))
		}
	}

	r.known.add(lockName{0, "wanted"}, -time.Millisecond)
	if n := len(r.known.toCheck(time.Now())[0]); n != recheckSample {
		t.Errorf("after an answer, the proxy checks %d keys, want %d", n, recheckSample)
	}
}

func TestManyDeletedKeysAreForgottenInAFewChecks(t *testing.T) {
	var r Redis
	for i := range 100 * recheckSample {
		r.known.add(lockName{0, strconv.Itoa(i)}, -time.Millisecond)
	}
	for range 7 {
		gone := map[string]bool{}
		for _, key := range r.known.toCheck(time.Now())[0] {
			gone[key] = true
		}
		r.known.remove(func(name lockName, _ sighting) bool { return gone[name.key] })
	}
	if r.KnowsAnyLock() {
		t.Errorf("%d keys are still known", len(r.known.seen))
	}
}
