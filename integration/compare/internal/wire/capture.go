// Package wire reconstructs Redis commands and their replies from IP packets. It shows what a library
// hides from its caller: which commands it has repeated, and who has closed the connection before that.
package wire

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// Flags of a TCP header.
const (
	flagFIN = 1 << iota
	flagSYN
	flagRST
)

const protocolTCP = 6

// Connection is a TCP connection from a client, or from its load balancer, to a server.
type Connection struct {
	Client, Server netip.AddrPort
	Closed         time.Time // when the first side closed it; zero while it is open
	ClosedByServer bool
}

// Command is a command with its reply.
type Command struct {
	Connection
	Args    []string
	Sent    time.Time
	Arrived time.Time // at the server's host; zero if it never did
	Reply   string    // its first line; empty if the server sent none
	// Answered is when the reply reached the client's host. It is zero if it never did, or only
	// after the client had closed the connection.
	Answered time.Time
}

// Capture collects the traffic of some server ports. It is safe for concurrent use.
type Capture struct {
	ports []uint16

	mu      sync.Mutex // guards the fields below
	flows   []*flow
	current map[Connection]*flow // the latest flow between two addresses
	watch   watch
}

// watch is a call of [Capture.Watch]. The zero value waits for nothing.
type watch struct {
	server  netip.Addr
	text    []byte
	missing int
	arrived chan struct{}
}

func (w *watch) see(server netip.Addr, data []byte) {
	if w.missing <= 0 || server != w.server {
		return
	}
	w.missing -= bytes.Count(data, w.text)
	if w.missing <= 0 {
		close(w.arrived)
	}
}

type flow struct {
	Connection
	requests, replies stream
}

// NewCapture returns a capture of the connections to the given ports.
func NewCapture(ports ...uint16) *Capture {
	return &Capture{ports: ports, current: map[Connection]*flow{}}
}

// Add takes a well-formed IPv4 packet, which the network has either delivered or dropped.
func (c *Capture) Add(at time.Time, packet []byte, delivered bool) {
	if packet[9] != protocolTCP {
		return
	}
	tcp := packet[packet[0]&0xf*4:]
	from := netip.AddrPortFrom(netip.AddrFrom4([4]byte(packet[12:])), binary.BigEndian.Uint16(tcp))
	to := netip.AddrPortFrom(netip.AddrFrom4([4]byte(packet[16:])), binary.BigEndian.Uint16(tcp[2:]))
	s := segment{at: at, delivered: delivered, sequence: binary.BigEndian.Uint32(tcp[4:]), flags: tcp[13], data: tcp[tcp[12]>>4*4:]}
	switch {
	case slices.Contains(c.ports, to.Port()):
		c.add(Connection{Client: from, Server: to}, s, false)
	case slices.Contains(c.ports, from.Port()):
		c.add(Connection{Client: to, Server: from}, s, true)
	}
}

func (c *Capture) add(ends Connection, s segment, fromServer bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.current[ends]
	if connects := s.flags&flagSYN != 0 && !fromServer; connects && (f == nil || f.requests.first != s.sequence+1) {
		f = &flow{Connection: ends}
		c.current[ends], c.flows = f, append(c.flows, f)
	}
	if f == nil {
		return
	}
	if fromServer {
		f.replies.add(s)
	} else {
		f.requests.add(s)
		c.watch.see(f.Server.Addr(), s.data)
	}
	if s.flags&(flagFIN|flagRST) != 0 && f.Closed.IsZero() {
		f.Closed, f.ClosedByServer = s.at, fromServer
	}
}

// Watch returns a channel that is closed when n more commands with this name have reached a server.
// It replaces any earlier watch.
func (c *Capture) Watch(server netip.Addr, command string, n int) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.watch = watch{server, []byte("\r\n" + command + "\r\n"), n, make(chan struct{})}
	return c.watch.arrived
}

// Commands returns the commands so far, in the order in which they were sent. It assumes one reply
// per command, so the replies on a connection with subscriptions are meaningless.
func (c *Capture) Commands() (all []Command) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range c.flows {
		all = append(all, f.commands()...)
	}
	slices.SortStableFunc(all, func(a, b Command) int { return a.Sent.Compare(b.Sent) })
	return all
}

func (f *flow) commands() (all []Command) {
	replies := f.replies.frames()
	for i, request := range f.requests.frames() {
		command := Command{Connection: f.Connection, Args: request.bulks, Sent: request.sent, Arrived: request.arrived}
		if i < len(replies) {
			command.Reply = replies[i].header
			if !f.ClosedByClientBefore(replies[i].arrived) {
				command.Answered = replies[i].arrived
			}
		}
		all = append(all, command)
	}
	return all
}

// ClosedByClientBefore reports whether the client's side has closed the connection first, and before a time.
func (c Connection) ClosedByClientBefore(t time.Time) bool {
	return !c.Closed.IsZero() && !c.ClosedByServer && c.Closed.Before(t)
}
