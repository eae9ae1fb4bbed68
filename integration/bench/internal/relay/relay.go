// Package relay is the least that a proxy for string locks can do: it sends SET NX and
// compare-and-delete to all masters in batches, with the product's scripts, and counts a majority.
//
// It has no timeouts, rollback, membership or repair, trusts its clients, and takes every
// script for a release. It is not a lock service. It shows what the machine allows.
package relay

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
	"strconv"
	"sync"
)

// op is a command of a client.
type op struct {
	client     *client
	release    bool
	key, token string

	yes, votes int // guarded by client.mu, like reply
	reply      string
}

type client struct {
	conn net.Conn

	mu      sync.Mutex
	waiting []*op // in the order of their replies
	out     []byte
}

// Serve relays the commands of a listener's clients until it or a master fails. scripts is the
// directory of acquire.lua and canonical.lua.
func Serve(l net.Listener, addrs []string, scripts string) error {
	failed := make(chan error, 1+len(addrs))
	var masters []*master
	for _, addr := range addrs {
		m, err := dialMaster(addr, scripts, len(addrs))
		if err != nil {
			return err
		}
		masters = append(masters, m)
		go func() { failed <- m.run() }()
	}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				failed <- err
				return
			}
			go (&client{conn: conn}).serve(masters)
		}
	}()
	return <-failed
}

func (c *client) serve(masters []*master) {
	defer func() { _ = c.conn.Close() }()
	r := bufio.NewReader(c.conn)
	var args [][]byte
	var ops []*op
	for {
		var err error
		if args, err = readCommand(r, args); err != nil {
			return
		}
		o := c.parse(args)
		local := o.reply != ""
		c.mu.Lock()
		c.waiting = append(c.waiting, o)
		c.mu.Unlock()
		if local {
			c.flush()
		} else {
			ops = append(ops, o)
		}
		if r.Buffered() == 0 {
			for _, m := range masters {
				m.push(ops)
			}
			ops = ops[:0]
		}
	}
}

// parse answers at once what clients send when they connect.
func (c *client) parse(args [][]byte) *op {
	switch is := func(name string) bool { return bytes.EqualFold(args[0], []byte(name)) }; {
	case is("set"):
		return &op{client: c, key: string(args[1]), token: string(args[2])}
	case is("evalsha"):
		return &op{client: c, release: true, key: string(args[3]), token: string(args[4])}
	case is("hello"):
		return &op{reply: "%2\r\n+proto\r\n:3\r\n+version\r\n+7.0.0\r\n"}
	case is("cluster"):
		return &op{reply: "-ERR This instance has cluster support disabled\r\n"}
	}
	return &op{reply: "+OK\r\n"}
}

// vote counts the answer of one of n masters, and reports whether it decides the reply.
func (o *op) vote(yes bool, n int) (decided bool) {
	o.client.mu.Lock()
	defer o.client.mu.Unlock()
	if o.votes++; yes {
		o.yes++
	}
	switch {
	case o.reply != "", o.yes <= n/2 && o.votes < n:
		return false
	case o.yes <= n/2:
		o.reply = "-ERR no majority\r\n"
	case o.release:
		o.reply = ":1\r\n"
	default:
		o.reply = "+OK\r\n"
	}
	return true
}

// flush writes the replies that are next in order.
func (c *client) flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.out = c.out[:0]; len(c.waiting) > 0 && c.waiting[0].reply != ""; c.waiting = c.waiting[1:] {
		c.out = append(c.out, c.waiting[0].reply...)
	}
	if len(c.out) > 0 {
		_, _ = c.conn.Write(c.out) // the reader notices a lost connection
	}
}

// readCommand reads an array of strings into the buffers of args.
func readCommand(r *bufio.Reader, args [][]byte) ([][]byte, error) {
	_, n, err := readHead(r)
	if err != nil || n < 1 {
		return nil, errors.Join(err, io.ErrUnexpectedEOF)
	}
	if cap(args) < n {
		args = make([][]byte, n)
	}
	args = args[:n]
	for i := range args {
		if _, n, err = readHead(r); err != nil {
			return nil, err
		}
		text, err := r.Peek(n + len("\r\n"))
		if err != nil {
			return nil, err
		}
		args[i] = append(args[i][:0], text[:n]...)
		_, _ = r.Discard(len(text)) // they are buffered
	}
	return args, nil
}

// readHead reads one line, and returns its type and its number, or 0 if it has none.
func readHead(r *bufio.Reader) (kind byte, n int, err error) {
	line, err := r.ReadSlice('\n')
	if err != nil {
		return 0, 0, err
	}
	n, _ = strconv.Atoi(string(bytes.TrimSpace(line[1:])))
	return line[0], n, nil
}
