package forward

import (
	"strings"

	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/resp"
)

// Cluster clients send FUNCTION LOAD and FUNCTION DELETE to every node, and all nodes have the
// same backend. On the Cluster port, these commands succeed if their effect is already there.

func changesLibrary(args [][]byte) bool {
	return len(args) == 3 && is(args, "function") && (is(args[1:], "load") || is(args[1:], "delete"))
}

func (c *Conn) serveLibrary(slot *pipeline.Slot, args [][]byte) {
	conn, err := c.backend()
	if err != nil {
		slot.Reject(backendError(err))
		return
	}
	c.noteWrite(conn)
	replies, err := conn.Ask([]string{"FUNCTION", string(args[1]), string(args[2])})
	reply := []byte(replies[0])
	if err != nil {
		name, exists := strings.CutSuffix(strings.TrimPrefix(err.Error(), "ERR Library '"), "' already exists")
		switch {
		case exists && hasLibrary(conn, name, args[2]):
			reply = resp.AppendBulkString(nil, name)
		case err.Error() == "ERR Library not found":
			reply = resp.AppendStatus(nil, "OK")
		case conn.Lost():
			slot.Cut()
			return
		default:
			slot.Receive(reply, true, true)
			return
		}
		c.noteWrite(nil) // WAIT must cover the write of the other node
	}
	slot.Answer(reply)
}

func hasLibrary(conn *data.Conn, name string, code []byte) bool {
	list, err := conn.Ask([]string{"FUNCTION", "LIST", "LIBRARYNAME", name, "WITHCODE"})
	return err == nil && strings.Contains(list[0], "library_code\r\n"+string(resp.AppendBulk(nil, code)))
}
