package relay

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"time"
)

const (
	// prelude is what the product puts before its scripts. Their fast paths need no more.
	prelude = "local own, companion = 'redlock-proxy:{redlock}:', 'redlock-proxy:{redlock}:g:'\n" +
		"local call, try, padding = redis.call, redis.pcall, 0\n"
	grantID   = "1152921504606846977" // the cost does not depend on its value
	lockTTL   = 30 * time.Second
	perScript = 128

	packedFalse = 0xc2
)

// master has one batch in flight on its connection.
type master struct {
	conn             net.Conn
	r                *bufio.Reader
	acquire, release string // the SHA1s of the scripts
	members          int
	out              []byte
	tokens, keys     []byte // in MessagePack

	wake  chan struct{}
	mu    sync.Mutex
	queue [2][]*op // acquires and releases
}

func dialMaster(addr, scripts string, members int) (*master, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	m := &master{conn: conn, r: bufio.NewReader(conn), members: members, wake: make(chan struct{}, 1)}
	if m.acquire, err = m.load(filepath.Join(scripts, "acquire.lua")); err == nil {
		m.release, err = m.load(filepath.Join(scripts, "canonical.lua"))
	}
	return m, err
}

func (m *master) load(file string) (sha string, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	m.out = m.out[:0]
	m.command("SCRIPT", "LOAD", prelude+string(text))
	if _, err := m.conn.Write(m.out); err != nil {
		return "", err
	}
	if kind, _, err := readHead(m.r); kind != '$' {
		return "", fmt.Errorf("cannot load %s: reply of type %q, %w", file, kind, err)
	}
	line, _, err := m.r.ReadLine()
	return string(line), err
}

func (m *master) push(ops []*op) {
	m.mu.Lock()
	for _, o := range ops {
		if o.release {
			m.queue[1] = append(m.queue[1], o)
		} else {
			m.queue[0] = append(m.queue[0], o)
		}
	}
	m.mu.Unlock()
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

func (m *master) run() error {
	var batch [2][]*op
	for {
		<-m.wake
		runtime.Gosched() // other clients add to the batch
		m.mu.Lock()
		batch, m.queue = m.queue, [2][]*op{batch[0][:0], batch[1][:0]}
		m.mu.Unlock()
		calls := slices.AppendSeq(slices.Collect(slices.Chunk(batch[0], perScript)), slices.Chunk(batch[1], perScript))
		if err := m.exchange(calls); err != nil {
			return err
		}
	}
}

// exchange runs one script for each list of operations, and writes the replies that it decides.
func (m *master) exchange(calls [][]*op) error {
	if len(calls) == 0 {
		return nil
	}
	m.out = m.out[:0]
	for _, ops := range calls {
		m.encode(ops, strconv.FormatInt(time.Now().Add(lockTTL).UnixMilli(), 10))
	}
	if _, err := m.conn.Write(m.out); err != nil {
		return err
	}
	var ready []*client
	for _, ops := range calls {
		applied, err := m.readCount()
		if err != nil {
			return err
		}
		for _, o := range ops {
			if o.vote(applied == len(ops), m.members) {
				ready = append(ready, o.client)
			}
		}
	}
	for _, c := range slices.Compact(ready) {
		c.flush()
	}
	return nil
}

// readCount reads a reply, and returns 0 unless it is an integer.
func (m *master) readCount() (int, error) {
	kind, n, err := readHead(m.r)
	switch {
	case kind == ':':
		return n, err
	case kind == '$' && n >= 0:
		_, err = m.r.Discard(n + len("\r\n"))
	case kind == '*':
		for ; n > 0 && err == nil; n-- {
			_, err = m.readCount()
		}
	}
	return 0, err
}

// encode packs the arguments as the product does. end is both the expiry and the deadline.
func (m *master) encode(ops []*op, end string) {
	count, tokens, keys := strconv.Itoa(len(ops)), m.tokens[:0], m.keys[:0]
	if ops[0].release {
		tokens = packArray(tokens, 2*len(ops))
		for _, o := range ops {
			tokens, keys = pack(tokens, o.token), pack(keys, o.key)
		}
		for range ops {
			tokens = pack(tokens, grantID)
		}
		m.command("EVALSHA", m.release, "0", string(tokens), "ids", count, end, "", string(keys))
	} else {
		tokens = pack(append(pack(pack(tokens, ops[0].key), ops[0].token), packedFalse), grantID)
		for _, o := range ops[1:] {
			tokens = append(pack(pack(tokens, o.key), o.token), packedFalse, packedFalse)
		}
		m.command("EVALSHA", m.acquire, "0", string(tokens), count, end, end)
	}
	m.tokens, m.keys = tokens, keys
}

func (m *master) command(args ...string) {
	m.out = append(strconv.AppendInt(append(m.out, '*'), int64(len(args)), 10), "\r\n"...)
	for _, arg := range args {
		m.out = append(strconv.AppendInt(append(m.out, '$'), int64(len(arg)), 10), "\r\n"...)
		m.out = append(append(m.out, arg...), "\r\n"...)
	}
}

// pack appends a string of fewer than 256 bytes.
func pack(dst []byte, s string) []byte {
	if len(s) < 32 {
		return append(append(dst, 0xa0|byte(len(s))), s...)
	}
	return append(append(dst, 0xd9, byte(len(s))), s...)
}

func packArray(dst []byte, n int) []byte {
	if n < 16 {
		return append(dst, 0x90|byte(n))
	}
	return append(dst, 0xdc, byte(n>>8), byte(n))
}
