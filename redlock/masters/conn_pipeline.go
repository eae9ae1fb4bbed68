package masters

import (
	"slices"
	"strings"
	"sync"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/timing"
)

// request is a group of commands that awaits its replies. Every request ends with the
// checks of [masterConn.suffix].
type request struct {
	commands int  // not counting the checks
	whole    bool // the checks include INFO
	// done runs on the connection's reader, in request order, and must not block. The
	// replies are valid until it returns. After an error the outcome is unknown.
	done func(replies string, end suffix, err error)
}

// requests holds the unanswered requests of a connection, oldest first.
type requests struct {
	mu     sync.Mutex
	list   []request
	closed bool
}

func (q *requests) push(r request) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.closed {
		q.list = append(q.list, r)
	}
	return !q.closed
}

func (q *requests) pop() (r request, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.list) == 0 {
		return r, false
	}
	r = q.list[0]
	q.list = slices.Delete(q.list, 0, 1)
	return r, true
}

func (q *requests) empty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.list) == 0
}

// closeIfEmpty rejects further requests, unless some are left.
func (q *requests) closeIfEmpty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = len(q.list) == 0
	return q.closed
}

// send writes a request, whose commands already end with the checks. c.writing is held.
// It returns false, and never calls r.done, if the reader has ended.
func (c *masterConn) send(r request, commands ...[]byte) bool {
	if !c.pending.push(r) {
		return false
	}
	c.unanswered.Add(1)
	for _, part := range commands {
		if _, err := c.Write(part); err != nil {
			c.lose(dial.WhyLost(err))
		}
	}
	return true
}

// readReplies is the connection's reader. It also reads while the connection is idle,
// so it notices at once when the server hangs up.
func (c *masterConn) readReplies() {
	var err error
	for err == nil {
		err = c.readNext()
	}
	c.lose(dial.WhyLost(err))
	for !c.pending.closeIfEmpty() {
		r, _ := c.pending.pop()
		r.done("", suffix{}, err)
	}
}

// readNext completes the oldest request.
//
// A reply does not name its command. If a server sends one too many, the others shift,
// and the time and the membership record are no longer where they must be.
func (c *masterConn) readNext() error {
	if err := c.Await(); err != nil {
		return err
	}
	r, ok := c.pending.pop()
	if !ok {
		return dial.Unasked(c.Buffered())
	}
	checks := 2
	if r.whole {
		checks++
	}
	replies, err := c.Receive(r.commands + checks)
	if err == nil && len(c.Buffered()) > 0 && c.pending.empty() {
		err = dial.Unasked(c.Buffered())
	}
	var end suffix
	if err == nil {
		ending := dial.Skip(replies, r.commands)
		replies = replies[:len(replies)-len(ending)]
		end, err = c.readEnd(ending, r.whole)
		end.sequence = c.sequence.Add(1)
	}
	if err != nil {
		c.lose(dial.WhyLost(err))
	}
	c.unanswered.Add(-1)
	r.done(replies, end, err)
	return err
}

// exchange sends n commands and waits for their replies, which the caller may keep.
// Others use the connection meanwhile. An error ends the connection.
func (c *masterConn) exchange(commands []byte, n int, whole bool) (replies string, end suffix, err error) {
	upload := int64(timing.Upload(len(commands)))
	defer c.uploads.Add(-upload)
	finished := make(chan struct{})
	defer close(finished)
	go c.expectProgress(dial.Timeout+time.Duration(c.uploads.Add(upload)), finished)
	done := make(chan struct{})
	c.writing.Lock()
	sent := c.send(request{n, whole, func(r string, e suffix, failure error) {
		replies, end, err = strings.Clone(r), e, failure
		close(done)
	}}, slices.Concat(commands, c.suffix(whole)))
	c.writing.Unlock()
	if !sent {
		return "", suffix{}, dial.ErrLost
	}
	<-done
	return replies, end, err
}
