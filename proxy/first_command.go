package proxy

import "redlock-proxy/resp"

// redcon's server reads the first command of a connection, and makes up to three copies of it that
// no limit counts. A large one therefore stays in the guard, which has counted it, and redcon gets
// a placeholder. The session discards that, and reads the command like any later one.

const (
	largeFirstCommand = 16 << 10
	placeholder       = "*1\r\n$4\r\nPING\r\n"
)

// newConn is a connection until its session takes over from redcon.
type newConn struct {
	*resp.Guard
	withheld bool // redcon has the placeholder
}

// Read needs room for the placeholder, which redcon's buffer has.
func (c *newConn) Read(p []byte) (int, error) {
	size, err := c.Peek()
	if err != nil {
		return 0, err
	}
	if c.withheld = size > largeFirstCommand; c.withheld {
		return copy(p, placeholder), nil
	}
	return c.Guard.Read(p)
}
