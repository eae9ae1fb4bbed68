package proxy

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"
)

// repeatCommand sends a command with a one-line reply over and over, until the benchmark ends.
func repeatCommand(b *testing.B, addr, line string) {
	b.Helper()
	conn, err := new(net.Dialer).DialContext(b.Context(), "tcp", addr)
	if err != nil {
		b.Fatal(err)
	}
	var running sync.WaitGroup
	b.Cleanup(func() {
		_ = conn.Close()
		running.Wait()
	})
	running.Go(func() {
		for replies := bufio.NewReader(conn); err == nil; {
			if _, err = fmt.Fprint(conn, line, "\r\n"); err == nil {
				_, err = replies.ReadString('\n')
			}
		}
	})
}

// BenchmarkLockBesideScripts measures an acquire and release while another client runs scripts without a pause.
func BenchmarkLockBesideScripts(b *testing.B) {
	for _, other := range []struct{ name, line string }{
		{"alone", ""},
		{"short scripts", `EVAL "for i = 1, 1000 do end" 0`},
		{"step limit", `EVAL "while true do end" 0`},
		{"step limit on a group", `EVAL "redis.call('hlen', KEYS[1]) while true do end" 1 hash`},
	} {
		b.Run(other.name, func(b *testing.B) {
			addr := serveEmbedded(b)
			if other.line != "" {
				repeatCommand(b, addr, other.line)
			}
			c, took := dial(b, addr), []time.Duration(nil)
			for b.Loop() {
				began := time.Now()
				c.send("SET lock token NX EX 600")
				c.want("+OK")
				c.send("DELIFEQ lock token")
				c.want(":1")
				took = append(took, time.Since(began))
			}
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)/2].Microseconds()), "p50-µs")
			b.ReportMetric(float64(took[len(took)*99/100].Microseconds()), "p99-µs")
		})
	}
}
