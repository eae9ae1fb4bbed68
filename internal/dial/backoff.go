package dial

import (
	"context"
	"math/rand/v2"
	"time"

	"redlock-proxy/internal/wait"
)

// How long a server that is down is left alone: at first, and at most.
const (
	shortestPause = 50 * time.Millisecond
	LongestPause  = 2 * time.Second
)

// Again calls serve until ctx ends, with a pause after each time that doubles as long
// as connections do not last. serve connects, and tells how long that lasted.
func Again(ctx context.Context, serve func() (lasted time.Duration)) {
	pause := shortestPause
	for ctx.Err() == nil {
		if serve() > LongestPause {
			pause = shortestPause
		}
		Pause(ctx, pause)
		pause = min(2*pause, LongestPause)
	}
}

// Pause waits for about d.
func Pause(ctx context.Context, d time.Duration) { _ = wait.Sleep(ctx, d/2+rand.N(d/2+1)) }
