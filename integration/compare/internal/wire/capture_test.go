package wire

import (
	"encoding/binary"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"testing"
	"time"
)

const del = "*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n"

// sender is one side of a connection.
type sender struct {
	capture  *Capture
	from, to netip.AddrPort
	next     uint32
}

func connect(c *Capture, sequence uint32) (client, server *sender) {
	a, b := netip.MustParseAddrPort("10.0.0.1:40000"), netip.MustParseAddrPort("10.0.0.2:6379")
	client, server = &sender{c, a, b, sequence}, &sender{c, b, a, sequence}
	for _, s := range []*sender{client, server} {
		c.Add(time.Unix(0, 0), s.packet(flagSYN, ""), true)
		s.next++
	}
	return client, server
}

func (s *sender) packet(flags byte, data string) []byte {
	p := make([]byte, 40)
	p[0], p[9], p[32], p[33] = 0x45, protocolTCP, 0x50, flags
	copy(p[12:], s.from.Addr().AsSlice())
	copy(p[16:], s.to.Addr().AsSlice())
	binary.BigEndian.PutUint16(p[20:], s.from.Port())
	binary.BigEndian.PutUint16(p[22:], s.to.Port())
	binary.BigEndian.PutUint32(p[24:], s.next)
	s.next += uint32(len(data))
	return append(p, data...)
}

func (s *sender) send(second int64, data string) {
	s.capture.Add(time.Unix(second, 0), s.packet(0, data), true)
}

func (s *sender) lose(second int64, data string) (retransmit func(second int64)) {
	p := s.packet(0, data)
	s.capture.Add(time.Unix(second, 0), p, false)
	return func(second int64) { s.capture.Add(time.Unix(second, 0), p, true) }
}

func (s *sender) close(second int64) {
	s.capture.Add(time.Unix(second, 0), s.packet(flagFIN, ""), true)
}

func TestCommandsFromPackets(t *testing.T) {
	for _, tt := range []struct {
		name    string
		traffic func(client, server *sender)
		want    []string // sent, arrived, reply, answered, closed by the server; 0 is never
	}{
		{"a command in two segments", func(c, s *sender) {
			c.send(1, del[:9])
			c.send(2, del[9:])
			s.send(3, ":1\r\n")
		}, []string{"2 2 :1 3 false"}},
		{"nested replies and a push message", func(c, s *sender) {
			c.send(1, del+del+del)
			s.send(2, "%1\r\n$2\r\n\r\n\r\n*1\r\n:5\r\n>1\r\n+push\r\n$-1\r\n-ERR\r\n")
		}, []string{"1 1 %1 2 false", "1 1 $-1 2 false", "1 1 -ERR 2 false"}},
		{"a retransmission delays the next command too", func(c, _ *sender) {
			retransmit := c.lose(1, del)
			c.send(2, del)
			retransmit(5)
			retransmit(6)
		}, []string{"1 5  0 false", "2 5  0 false"}},
		{"a lost command", func(c, _ *sender) { c.lose(1, del) }, []string{"1 0  0 false"}},
		{"a lost reply", func(c, s *sender) {
			c.send(1, del)
			s.lose(2, ":1\r\n")
		}, []string{"1 1 :1 0 false"}},
		{"a reply after the client has closed", func(c, s *sender) {
			c.send(1, del)
			c.close(2)
			s.send(3, ":1\r\n")
			s.close(4)
		}, []string{"1 1 :1 0 false"}},
		{"the server closes, and the client reuses its port", func(c, s *sender) {
			c.send(1, del)
			s.close(2)
			c.close(3)
			c, s = connect(c.capture, 1000)
			c.send(4, del)
			s.send(5, ":0\r\n")
		}, []string{"1 1  0 true", "4 4 :0 5 false"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			capture := NewCapture(6379)
			tt.traffic(connect(capture, math.MaxUint32-5)) // the sequence numbers wrap around
			var got []string
			for _, c := range capture.Commands() {
				got = append(got, fmt.Sprintf("%d %d %s %d %v", c.Sent.Unix(), max(c.Arrived.Unix(), 0), c.Reply, max(c.Answered.Unix(), 0), c.ClosedByServer))
				if want := []string{"DEL", "k"}; !slices.Equal(c.Args, want) {
					t.Errorf("got %q, want %q", c.Args, want)
				}
			}
			if !slices.Equal(got, tt.want) {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
