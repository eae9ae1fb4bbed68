package forward

import (
	"fmt"

	"redlock-proxy/proxy/data"
	"redlock-proxy/proxy/internal/pipeline"
)

// waitKey exists on the data backend for a moment, see coverEarlierWrites.
const waitKey = "redlock-proxy:wait"

func isWait(args [][]byte) bool { return is(args, "wait") || is(args, "waitaof") }

// coverEarlierWrites prepares a connection for WAIT or WAITAOF. Since Redis 7.2 they wait only
// for the last write of their own connection. If the client has used others, such as the shared
// one, a write on this one takes the place of those writes. It reports false if the client
// has an error reply or is gone.
func (c *Conn) coverEarlierWrites(slot *pipeline.Slot, conn *data.Conn) bool {
	if !c.switched && (c.used == nil || c.used == conn) {
		return true
	}
	if !slot.AwaitFirst() {
		return false
	}
	_, err := conn.Ask([]string{"SET", waitKey, "", "PX", "1000"}, []string{"DEL", waitKey})
	if err != nil && c.cfg.Redis.AtLeast(7, 2, 0) {
		slot.Fail(backendError(fmt.Errorf("%w (the proxy writes the key %s before it waits)", err, waitKey)))
		return false
	}
	c.used, c.switched = conn, false
	return true
}
