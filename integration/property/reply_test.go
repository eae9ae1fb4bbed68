package property

import (
	"bufio"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// reply is a RESP value with its wire type.
type reply struct {
	kind  byte
	null  bool
	text  string
	items []reply
}

func (r reply) failed() bool { return r.kind == '-' }

func (r reply) String() string {
	switch {
	case r.null:
		return string(r.kind) + "nil"
	case r.items != nil:
		return fmt.Sprintf("%c%v", r.kind, r.items)
	case r.kind == '$':
		return strconv.Quote(abbreviate(r.text))
	}
	return string(r.kind) + r.text
}

// abbreviate replaces most of a large value by its length and checksum.
func abbreviate(text string) string {
	if len(text) <= 2<<10 {
		return text
	}
	return fmt.Sprintf("<%d bytes, CRC %08x>%s", len(text), crc32.ChecksumIEEE([]byte(text)), text[len(text)-1:])
}

func abbreviateAll(commands [][]string) [][]string {
	short := make([][]string, len(commands))
	for i, args := range commands {
		for _, arg := range args {
			short[i] = append(short[i], abbreviate(arg))
		}
	}
	return short
}

// field is the value of a name in a map, or in an array of names and values.
func (r reply) field(name string) reply {
	for pair := range slices.Chunk(r.items, 2) {
		if pair[0].text == name {
			return pair[1]
		}
	}
	return reply{}
}

// fataler is a *testing.T or a *rapid.T.
type fataler interface {
	Fatalf(format string, args ...any)
	Cleanup(func())
}

type client struct {
	t    fataler
	conn net.Conn
	in   *bufio.Reader
}

func dial(t fataler, addr string) *client {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatalf("%v", err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return &client{t, conn, bufio.NewReader(conn)}
}

func (c *client) check(err error) {
	if err != nil {
		c.t.Fatalf("%v", err)
	}
}

func (c *client) do(args ...string) reply { return c.pipeline([][]string{args})[0] }

func encode(commands [][]string) (out []byte) {
	for _, args := range commands {
		out = append(out, harness.Command(args...)...)
	}
	return out
}

func (c *client) pipeline(commands [][]string) (replies []reply) {
	c.check(c.conn.SetDeadline(time.Now().Add(time.Minute)))
	_, err := c.conn.Write(encode(commands))
	c.check(err)
	for range commands {
		replies = append(replies, c.read())
	}
	return replies
}

func (c *client) read() reply {
	r, err := readReply(c.in)
	c.check(err)
	return r
}

func readReply(in *bufio.Reader) (reply, error) {
	line, err := in.ReadString('\n')
	if err != nil {
		return reply{}, err
	}
	r := reply{kind: line[0]}
	if line = strings.TrimSuffix(line[1:], "\r\n"); !strings.ContainsRune("$*~%", rune(r.kind)) {
		r.text = line
		return r, nil
	}
	n, err := strconv.Atoi(line)
	switch {
	case err != nil:
	case n < 0:
		r.null = true
	case r.kind == '$':
		body := make([]byte, n+2)
		_, err = io.ReadFull(in, body)
		r.text = string(body[:n])
	default:
		if r.kind == '%' {
			n *= 2
		}
		r.items = make([]reply, n)
		for i := 0; i < n && err == nil; i++ {
			r.items[i], err = readReply(in)
		}
	}
	return r, err
}

// same compares two replies to a command, apart from what Redis leaves open:
// order, random choice, elapsed time and the digits of a score.
func (s *servers) same(name string, got, want reply) bool {
	switch {
	case got.kind != want.kind || got.null != want.null:
		return false
	case got.failed() && !s.exactErrors, name == "RANDOMKEY":
		return true
	case isOneOf(name, "SMEMBERS SPOP SRANDMEMBER SSCAN KEYS SCAN"):
		return sorted(got).String() == sorted(want).String()
	case got.items != nil:
		return slices.EqualFunc(got.items, want.items, func(a, b reply) bool { return s.same(name, a, b) })
	}
	return got.text == want.text || sameNumber(name, got.text, want.text)
}

func sorted(r reply) reply {
	r.items = slices.Clone(r.items)
	for i := range r.items {
		r.items[i] = sorted(r.items[i])
	}
	slices.SortFunc(r.items, func(a, b reply) int { return strings.Compare(a.String(), b.String()) })
	return r
}

func sameNumber(name, got, want string) bool {
	x, errX := strconv.ParseFloat(got, 64)
	y, errY := strconv.ParseFloat(want, 64)
	if errX != nil || errY != nil {
		return false
	}
	var now int64
	switch name {
	case "TTL", "PTTL":
	case "EXPIRETIME":
		now = time.Now().Unix()
	case "PEXPIRETIME":
		now = time.Now().UnixMilli()
	default:
		return x == y && strings.HasPrefix(strings.TrimPrefix(name, "B"), "Z")
	}
	return x > 0 && y > 0 && math.Abs(x-y) <= expiryTolerance*(y-float64(now))
}
