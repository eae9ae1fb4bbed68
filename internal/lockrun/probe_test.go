//go:build linux || darwin

package lockrun

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/internal/dial"
)

// probeFor probes a proxy whose lock is free for the first part of every second.
func probeFor(limit, free time.Duration) error {
	near, far := net.Pipe()
	go func() {
		for request := make([]byte, 100); ; {
			if _, err := far.Read(request); err != nil {
				return
			}
			reply := "$5\r\nother\r\n"
			if time.Duration(time.Now().Nanosecond()) < free {
				reply = "$-1\r\n"
			}
			_, _ = io.WriteString(far, reply)
		}
	}()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return (&client{conn: &dial.Conn{Conn: near}}).probe(ctx, nil, "job", "own")
}

func TestProbeToleratesHandovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if err := probeFor(time.Minute, 600*time.Millisecond); err != nil {
			t.Errorf("left a queue that moves: %v", err)
		}
	})
}

func TestProbeNoticesALockThatStaysFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if err := probeFor(5*time.Second, time.Second); !errors.Is(err, errNotServed) {
			t.Errorf("got %v, want %v", err, errNotServed)
		}
	})
}
