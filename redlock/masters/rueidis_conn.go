package masters

import (
	"io"
	"net"
	"time"

	"redlock-proxy/internal/dial"
)

// rueidisConn is the connection as rueidis has it. Each Write gives whole
// commands to the server, and Read the replies, whole ones and one for each
// command. rueidis trusts a server so far that any other ends the process.
type rueidisConn struct {
	net.Conn
	conn    *masterConn
	begun   []byte      // a command that is not all there yet
	replies chan string // to the last Write
	rest    string      // of them, still to be read
}

func (c *rueidisConn) Write(b []byte) (int, error) {
	c.begun = append(c.begun, b...)
	size, n := 0, 0
	for commands := (dial.Framer{}); ; n++ {
		one, err := commands.Next(c.begun[size:])
		if err != nil {
			return 0, err
		}
		if one == 0 {
			break
		}
		size += one
	}
	if n == 0 {
		return len(b), nil
	}
	replies, _, err := c.conn.exchange(c.begun[:size], n, false)
	if err != nil {
		return 0, err
	}
	if c.begun = c.begun[size:]; len(c.begun) == 0 {
		c.begun = nil
	}
	select {
	case c.replies <- replies:
		return len(b), nil
	case <-c.conn.gone:
		return 0, dial.ErrLost
	}
}

func (c *rueidisConn) Read(b []byte) (int, error) {
	if c.rest == "" {
		select {
		case c.rest = <-c.replies:
		case <-c.conn.gone:
			return 0, io.EOF
		}
	}
	n := copy(b, c.rest)
	c.rest = c.rest[n:]
	return n, nil
}

// Close is called by rueidis when it gives the connection up.
func (c *rueidisConn) Close() error {
	c.conn.lose(dial.ErrLost.Error())
	return nil
}

// SetDeadline does nothing: a connection that does not answer is given up as a
// whole.
func (c *rueidisConn) SetDeadline(time.Time) error { return nil }
