package delayline

import (
	"bytes"
	"io"
	"net"
	"testing"
	"time"
)

// dialEcho connects through a new line to a server that echoes its input.
func dialEcho(t *testing.T, delay time.Duration) *net.TCPConn {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	go func() {
		if c, err := ln.Accept(); err == nil {
			_, _ = io.Copy(c, c)
			_ = c.Close()
		}
	}()
	line, err := Start(delay)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(line.Close)
	addr, err := line.Add(ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c.(*net.TCPConn)
}

func TestLineDelaysBothDirectionsAndForwardsTheEnd(t *testing.T) {
	const delay = 20 * time.Millisecond
	c, want := dialEcho(t, delay), []byte("delayed in both directions")
	start := time.Now()
	if _, err := c.Write(want); err != nil {
		t.Fatal(err)
	}
	if err := c.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(c)
	if took := time.Since(start); err != nil || !bytes.Equal(got, want) || took < 2*delay {
		t.Errorf("got %q, %v after %v; want %q after at least %v", got, err, took, want, 2*delay)
	}
}
