package wire

import (
	"net"
	"sync"

	"redlock-proxy/resp"
)

// tap sits between a tls.Conn and its socket, and buffers all writes after the handshake.
// Alerts and key updates are sent with the next application data, if any.
type tap struct {
	net.Conn // the socket
	in       *resp.Records

	mu      sync.Mutex
	holding bool
	closing bool
	store   []byte // buffered records, from off
	off     int
	end     int // where in store the marked record ends
	plain   int // the bytes of data in it
}

// maxTapped is the capacity of the largest pooled buffer: one record plus overhead.
const maxTapped = maxRecord + 1<<10

var tapBuffers = sync.Pool{New: func() any { return new([]byte) }}

// Read is called by the tls.Conn.
func (t *tap) Read(p []byte) (int, error) { return t.in.Read(p) }

// Write is called by the tls.Conn.
func (t *tap) Write(b []byte) (int, error) {
	t.mu.Lock()
	if !t.holding {
		t.mu.Unlock()
		return t.Conn.Write(b)
	}
	defer t.mu.Unlock()
	switch {
	case t.closing:
		if t.off == len(t.store) {
			t.writeAlert(b)
		}
		return len(b), nil
	case t.store == nil:
		t.store = (*tapBuffers.Get().(*[]byte))[:0]
	}
	t.store = append(t.store, b...)
	return len(b), nil
}

// writeAlert writes the last alert, if the socket takes it at once.
func (t *tap) writeAlert(b []byte) {
	if raw := rawConn(t.Conn); raw != nil {
		_ = raw.Write(func(fd uintptr) bool {
			_, _ = writeNow(fd, b)
			return true
		})
	}
}

// hold starts buffering.
func (t *tap) hold() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.holding = true
}

// finish makes the next Write the last.
func (t *tap) finish() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.closing = true
}

// held returns the buffered bytes, which are valid until put.
func (t *tap) held() []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.store[t.off:]
}

// mark records the plaintext length of the last buffered record.
func (t *tap) mark(plain int) []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.end, t.plain = len(t.store), plain
	return t.store[t.off:]
}

// put discards n sent bytes. It returns the marked length once that record is complete.
func (t *tap) put(n int) (plain int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.off += n
	if t.plain > 0 && t.off >= t.end {
		plain, t.plain = t.plain, 0
	}
	if t.off == len(t.store) {
		if cap(t.store) <= maxTapped {
			empty := t.store[:0]
			tapBuffers.Put(&empty)
		}
		t.store, t.off = nil, 0
	}
	return plain
}
