// Package mastertest holds the test helpers that masters and its inner packages share.
package mastertest

import (
	"context"
	"net"
	"testing"

	"github.com/redis/rueidis"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/realredis"
)

// Client is a plain rueidis client of a server, and a connection that shows its
// replies as they come.
type Client struct {
	rueidis.Client
	Raw *dial.Conn
}

// ClientOf connects to a server until the test ends.
func ClientOf(t *testing.T, s *realredis.Server) Client {
	t.Helper()
	c, err := rueidis.NewClient(rueidis.ClientOption{
		InitAddress: []string{s.Addr}, ForceSingleClient: true, DisableCache: true, AlwaysRESP2: true, DisableRetry: true,
		Dialer: net.Dialer{Timeout: testenv.HangTimeout}, ConnWriteTimeout: testenv.HangTimeout,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	conn, err := net.Dial("tcp", s.Addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return Client{c, &dial.Conn{Conn: conn}}
}

// Do runs a command, which may answer an error but must answer.
func Do(t *testing.T, c rueidis.Client, args ...string) rueidis.RedisResult {
	t.Helper()
	return DoAll(t, c, args)[0]
}

// DoAll is [Do] for several commands in one round trip.
func DoAll(t *testing.T, c rueidis.Client, commands ...[]string) []rueidis.RedisResult {
	t.Helper()
	batch := make(rueidis.Commands, len(commands))
	for i, args := range commands {
		batch[i] = c.B().Arbitrary(args...).Build()
	}
	replies := c.DoMulti(context.Background(), batch...)
	for i, r := range replies {
		if err := r.NonRedisError(); err != nil {
			t.Fatalf("%v: %v", commands[i], err)
		}
	}
	return replies
}
