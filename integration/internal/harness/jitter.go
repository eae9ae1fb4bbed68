package harness

import (
	"context"
	"math/rand/v2"
	"time"
)

// Jitter varies each relay's round trip between zero and most, until the context ends.
func Jitter(ctx context.Context, relays []*Relay, most time.Duration, random *rand.Rand) {
	for ctx.Err() == nil {
		for _, r := range relays {
			r.Delay(time.Duration(random.Int64N(int64(most / 2))))
		}
		time.Sleep(5 * time.Millisecond)
	}
	for _, r := range relays {
		r.Delay(0)
	}
}
