package forward

import (
	"strconv"

	"github.com/tidwall/redcon"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/proxy/internal/slowlog"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/resp"
)

// defaultSlowlogCount is how many entries SLOWLOG GET returns without a count, as on Redis.
const defaultSlowlogCount = 10

// mergesSlowlog reports whether a command is SLOWLOG, and the proxy can have entries of its own.
func (c *Conn) mergesSlowlog(args [][]byte) bool {
	return is(args, "slowlog") && len(args) > 1 && len(c.cfg.Redis.LockKeys()) > 0
}

// serveSlowlog presents the slow logs of the proxy and of the data backend as one.
func (c *Conn) serveSlowlog(slot *pipeline.Slot, cmd redcon.Command, log *slowlog.Merged) {
	switch sub := cmd.Args[1:]; {
	case is(sub, "get") && len(sub) <= 2:
		c.getSlowlog(slot, sub[1:], log)
	case is(sub, "len") && len(sub) == 1:
		own := c.ownSlowlog(cmd.Args)
		c.readBackendSlowlog(slot, cmd.Args, func(backend dial.Reply) []byte {
			return resp.AppendInt(nil, own.Int()+min(backend.Int(), slowlog.MaxEntries))
		})
	case is(sub, "reset") && len(sub) == 1:
		c.ownSlowlog(cmd.Args)
		c.send(slot, cmd.Raw, slot)
	default:
		c.send(slot, cmd.Raw, slot)
	}
}

// getSlowlog reads both logs whatever the count is, because older entries must get their IDs first.
func (c *Conn) getSlowlog(slot *pipeline.Slot, options [][]byte, log *slowlog.Merged) {
	count, ok := int64(defaultSlowlogCount), true
	if len(options) > 0 {
		count, ok = keyspace.ParseInt(options[0])
	}
	if !ok || count < -1 {
		slot.Reject(fault.Invalid("ERR count should be greater than or equal to -1"))
		return
	}
	getAll := [][]byte{[]byte("SLOWLOG"), []byte("GET"), []byte(strconv.Itoa(slowlog.MaxEntries))}
	own := c.ownSlowlog(getAll)
	c.readBackendSlowlog(slot, getAll, func(backend dial.Reply) []byte { return log.Get(own, backend, count) })
}

// ownSlowlog runs a SLOWLOG command on the proxy's log.
func (c *Conn) ownSlowlog(args [][]byte) dial.Reply {
	encoded, _, _ := c.cfg.Admin.Serve(c.client, args, nil, nil)
	reply, _ := dial.Cut(string(encoded))
	return reply
}

// readBackendSlowlog replies with the result of merge. If the backend is down or denies the command,
// merge gets a reply without entries, so that slow lock commands stay visible.
func (c *Conn) readBackendSlowlog(slot *pipeline.Slot, args [][]byte, merge func(backend dial.Reply) []byte) {
	if !c.reachable() {
		slot.Access(false)
		slot.Answer(merge(dial.Reply{}))
		return
	}
	c.send(slot, encode(args), &merger{Receiver: slot, merge: func(encoded []byte) []byte {
		reply, _ := dial.Cut(string(encoded))
		return merge(reply)
	}})
}
