package resp

import (
	"math/bits"
	"time"
)

// grow enlarges a full buffer beyond the shared size. The memory is counted before it is allocated.
func (g *Guard) grow() error {
	n := len(g.unread.bytes())
	if needed := n + minRead; needed <= max(cap(g.unread.data), bigRead) {
		return nil
	}
	step, whole := g.nextSizes(n)
	if g.Reserve == nil {
		g.unread.move(step)
		return nil
	}
	began := time.Now()
	err := g.Reserve(step, whole, func(size int) {
		g.reserved = size
		g.weigh()
	})
	size := g.reserved
	if g.reserved = 0; err != nil {
		g.fail(err)
		return err
	}
	g.excuse(time.Since(began))
	g.unread.shared = nil // in a burst, the pool would keep thousands of these, uncounted
	g.unread.move(size)
	return nil
}

// nextSizes returns the arguments of [Guard.Reserve] for a buffer that is full with n bytes.
func (g *Guard) nextSizes(n int) (step, whole int) {
	step = 1 << bits.Len(uint(n+minRead))
	f := &g.frame
	if f.need <= f.pos { // growing by each of many arguments would take quadratic time
		return step, step
	}
	whole = f.pos + f.need + 2*minRead // options such as a TTL may follow
	if whole <= 2*step {
		return whole, whole
	}
	return step, whole
}

// shrink leaves a large buffer that is almost used up, so that the next large command must reserve its own.
func (g *Guard) shrink() {
	size, n := cap(g.unread.data), len(g.unread.bytes())
	if size > bigRead && n > 0 && n <= size/8 {
		g.unread.move(max(bigRead, 2*n))
	}
}

// fillsBuffer reports whether a command may keep its buffer instead of being copied. That wastes
// little, and [Guard.shrink] then leaves the buffer.
func fillsBuffer(command, buffer int) bool { return buffer > bigRead && command >= buffer-buffer/8 }
