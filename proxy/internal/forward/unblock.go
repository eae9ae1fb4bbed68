package forward

import (
	"strconv"
	"sync"
	"time"

	"github.com/tidwall/redcon"

	"redlock-proxy/internal/dial"
	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/proxy/internal/pipeline"
)

// blockers counts a client's unanswered blocking commands on the data backend.
type blockers struct {
	mu      sync.Mutex
	pending int
}

// backendID is the client ID of a dedicated connection. It receives the reply to CLIENT ID.
type backendID struct {
	conn  *data.Conn
	known chan struct{}
	id    int // 0 if the backend did not report it
}

func (b *backendID) Receive(reply []byte, last, _ bool) {
	if last {
		b.id = numberIn(reply)
		close(b.known)
	}
}

func (b *backendID) Cut() { close(b.known) }

func (c *Conn) mayBlock(args [][]byte) bool {
	if c.light {
		return false
	}
	command, _ := c.cfg.Redis.Describe(args)
	return command.Categories["@blocking"]
}

// neverBlocks reports whether the backend's table rules out that a command blocks. The table may have
// no categories for a module's command, and before Redis 7.2 it does not show that WAIT blocks.
func (c *Conn) neverBlocks(args [][]byte) bool {
	command, _ := c.cfg.Redis.Describe(args)
	return len(command.Categories) > 0 && !command.Categories["@blocking"] && !isWait(args)
}

// beginsAfterBlocking reports whether a command begins a transaction while an earlier one may block.
// It must wait, because [Conn.CloseWrite] would end the transaction even if nothing has blocked.
func (c *Conn) beginsAfterBlocking(args [][]byte) bool {
	return (is(args, "multi") || is(args, "watch")) && c.pipe.State().Blocked
}

// sendBlocking forwards a command so that CLIENT UNBLOCK can reach it.
func (c *Conn) sendBlocking(slot *pipeline.Slot, cmd redcon.Command, to data.Receiver) {
	conn, err := c.backend()
	if err != nil {
		slot.Fail(backendError(err))
		return
	}
	if c.backendID == nil || c.backendID.conn != conn {
		c.backendID = &backendID{conn: conn, known: make(chan struct{})}
		if !conn.Send(dial.AppendCommand(nil, "CLIENT", "ID"), nil, c.backendID) {
			c.backendID.Cut()
		}
	}
	target := c.backendID
	c.blockers.mu.Lock()
	c.blockers.pending++
	c.client.SetBlocked(func(withError bool) bool { return c.unblock(target, withError) })
	c.blockers.mu.Unlock()
	if !c.send(slot, cmd.Raw, &blockedCommand{to, c}) {
		c.endBlocking()
	}
}

func (c *Conn) endBlocking() {
	c.blockers.mu.Lock()
	defer c.blockers.mu.Unlock()
	if c.blockers.pending--; c.blockers.pending == 0 {
		c.client.SetBlocked(nil)
	}
}

// unblock runs on the reader of the client that sent CLIENT UNBLOCK.
func (c *Conn) unblock(target *backendID, withError bool) bool {
	select {
	case <-target.known:
	case <-time.After(dial.AnswerTimeout): // an earlier command is still running
		return false
	}
	conn, err := c.controlConn()
	if err != nil || target.id == 0 || target.conn.Lost() { // after a failover, the ID is someone else's
		return false
	}
	reason := "TIMEOUT"
	if withError {
		reason = "ERROR"
	}
	replies, _ := conn.Ask([]string{"CLIENT", "UNBLOCK", strconv.Itoa(target.id), reason})
	return replies[0] == ":1\r\n"
}

type blockedCommand struct {
	data.Receiver
	conn *Conn
}

func (b *blockedCommand) Receive(fragment []byte, last, others bool) {
	if last {
		b.conn.endBlocking()
	}
	b.Receiver.Receive(fragment, last, others)
}

// any reports whether a blocking command awaits the backend's reply.
func (b *blockers) any() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.pending > 0
}
