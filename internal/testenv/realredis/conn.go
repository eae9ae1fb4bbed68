package realredis

import (
	"bufio"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/dial"
)

// Conn is a connection to a redis-server.
type Conn struct {
	net.Conn
	T testing.TB // fails if the connection does
	r *bufio.Reader
}

// Dial connects to a server and switches to a protocol.
func Dial(t testing.TB, addr string, proto int) *Conn {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	c := &Conn{Conn: conn, T: t, r: bufio.NewReader(conn)}
	c.Do([]string{"HELLO", strconv.Itoa(proto)})
	return c
}

// Do sends commands in one pipeline and returns the bytes of their replies.
func (c *Conn) Do(commands ...[]string) []string {
	c.T.Helper()
	var b []byte
	for _, args := range commands {
		b = dial.AppendCommand(b, args...)
	}
	go c.Write(b)
	replies := make([]string, len(commands))
	for i := range replies {
		replies[i] = c.Next()
	}
	return replies
}

// Next waits for a reply, or a message, and returns its bytes.
func (c *Conn) Next() string {
	c.T.Helper()
	c.SetReadDeadline(time.Now().Add(time.Minute))
	reply, err := ReadReply(c.r)
	if err != nil {
		c.T.Fatal(err)
	}
	return reply
}

// ReadReply returns the bytes of one reply, in RESP2 or RESP3.
func ReadReply(r *bufio.Reader) (string, error) {
	var reply strings.Builder
	err := copyReply(&reply, r)
	return reply.String(), err
}

// copyReply copies one reply, in time and memory that are linear in its size.
func copyReply(reply *strings.Builder, r *bufio.Reader) error {
	line, err := r.ReadString('\n')
	reply.Grow(len(line)) // doubles the buffer, which WriteString alone does not
	reply.WriteString(line)
	if err != nil || len(line) < 3 {
		return err
	}
	n, _ := strconv.Atoi(strings.TrimSpace(line[1:]))
	switch line[0] {
	case '$', '=':
		if n < 0 {
			return nil
		}
		body := make([]byte, n+2)
		_, err := io.ReadFull(r, body)
		reply.Grow(len(body))
		reply.Write(body)
		return err
	case '%':
		n *= 2
	case '*', '~', '>':
	default:
		return nil
	}
	for range n {
		if err := copyReply(reply, r); err != nil {
			return err
		}
	}
	return nil
}
