package pubsub

import (
	"runtime"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/wait"
)

// A link does not wait for the answers to a batch before it writes the next. A message therefore
// leaves the process at once, and the reply of the command that published it can follow.

// maxBatches is how many batches may be unanswered on one connection.
const maxBatches = 64

// batch is the requests of one write. It ends with a PING, which shows whether the answers are in
// step with the questions.
type batch struct {
	requests []request
	sent     []int // the number of commands of each
	total    int
}

// speak publishes until the connection is lost, and checks that the master responds.
func (l *link) speak(c *conns, batches chan<- batch) {
	const usualSize = 128 // of a lock's message with its command
	defer close(batches)
	for pings := time.Tick(dial.AnswerTimeout); ; {
		select {
		case <-l.wake:
			runtime.Gosched() // let a burst of messages share one write
		case <-pings:
		case <-c.ctx.Done():
			return
		}
		b := batch{requests: append(l.take(""), new(missedReport))}
		commands := make([]byte, 0, usualSize*len(b.requests))
		b.sent = make([]int, len(b.requests))
		for i, r := range b.requests {
			commands, b.sent[i] = r.appendTo(commands, l)
			b.total += b.sent[i]
		}
		batches <- b // the collector's timeout also ends a write that blocks
		if _, err := c.speaker.Write(dial.AppendCommand(commands, "PING")); err != nil {
			c.lose(dial.WhyLost(err))
			return
		}
		for i, r := range b.requests {
			if p, ok := r.(*publication); ok && b.sent[i] > 0 {
				p.written(l)
			}
		}
	}
}

// collect passes on the answers to each batch.
func (l *link) collect(c *conns, batches <-chan batch) {
	var err error
	for b := range batches {
		var replies string
		if err == nil {
			replies, err = l.receive(c, b.total)
		}
		if rest := c.speaker.Buffered(); err == nil && len(rest) > 0 && len(batches) == 0 {
			err = dial.Unasked(rest)
		}
		if err != nil {
			c.lose(dial.WhyLost(err))
		}
		for i, r := range b.requests {
			switch {
			case b.sent[i] == 0:
			case err != nil:
				r.missed(l, dial.WhyLost(err))
			default:
				r.answered(l, replies)
				replies = dial.Skip(replies, b.sent[i])
			}
		}
	}
}

// receive reads the answers to n commands and a PING.
func (l *link) receive(c *conns, n int) (string, error) {
	_ = c.speaker.SetReadDeadline(time.Time{}) // the last timeout may have expired just too late
	defer wait.AfterTimeout(l.timeout, func() { _ = c.speaker.SetReadDeadline(time.Now()) }).Stop()
	replies, err := c.speaker.Receive(n + 1)
	if pong, _ := dial.Cut(dial.Skip(replies, n)); err == nil && pong.Text != "PONG" && !pong.IsError() {
		err = dial.ErrOutOfStep
	}
	return replies, err
}
