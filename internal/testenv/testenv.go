// Package testenv makes tests independent of the run and of the machine.
//
// A test takes random input from [Rand] or from a constant seed, and iterates over a map
// with [Sorted] if its cases share state. Its only upper bound on real time is [HangTimeout].
package testenv

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"
)

// HangTimeout is how long a test waits for an event that must happen.
const HangTimeout = time.Minute

// Rand returns a generator whose seed is the environment variable TEST_SEED, or 1.
// If the test fails, it logs the seed. The generator is not safe for concurrent use.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	seed, err := parseSeed(os.Getenv("TEST_SEED"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("replay with TEST_SEED=%d", seed)
		}
	})
	return rand.New(rand.NewPCG(seed, 2))
}

func parseSeed(text string) (uint64, error) {
	seed, err := strconv.ParseUint(cmp.Or(text, "1"), 10, 64)
	if err != nil || seed == 0 {
		return 0, fmt.Errorf("TEST_SEED=%q is not a positive 64-bit decimal integer", text)
	}
	return seed, nil
}

// Sorted iterates over a map in the order of its keys.
func Sorted[K cmp.Ordered, V any](m map[K]V) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for _, key := range slices.Sorted(maps.Keys(m)) {
			if !yield(key, m[key]) {
				return
			}
		}
	}
}
