package resp

import "time"

// ReadAhead waits for input and keeps it for later reads, so that a client can go on sending while
// its commands wait. The input counts toward [Guard.Held]. It returns the errors of [Guard.Read].
func (g *Guard) ReadAhead() error {
	g.clock.stopped = true
	g.waits()
	g.clock.stopped = false
	if n := len(g.ahead); n == 0 || len(g.ahead[n-1]) == cap(g.ahead[n-1]) {
		g.ahead = append(g.ahead, make([]byte, 0, bigRead))
		g.weigh()
	}
	last := &g.ahead[len(g.ahead)-1]
	n, err := g.Conn.Read((*last)[len(*last):cap(*last)])
	if n == 0 {
		return g.lateness(err)
	}
	*last = (*last)[:len(*last)+n]
	g.noteInput()
	return nil
}

// fillFromAhead is fill for input that was read ahead.
func (g *Guard) fillFromAhead() {
	n := copy(g.unread.room(bigRead), g.ahead[0])
	g.unread.added(n)
	if g.ahead[0] = g.ahead[0][n:]; len(g.ahead[0]) == 0 {
		g.ahead[0], g.ahead = nil, g.ahead[1:]
	}
	g.weigh()
}

// Silence returns the time since input was last read. It may be called at any time.
func (g *Guard) Silence() time.Duration {
	return time.Since(g.opened) - time.Duration(g.lastInput.Load())
}

func (g *Guard) noteInput() { g.lastInput.Store(int64(time.Since(g.opened))) }

// Buffered reports whether input has been read but not returned. Only the reader may call it.
func (g *Guard) Buffered() bool { return len(g.batch)+len(g.unread.bytes())+len(g.ahead) > 0 }
