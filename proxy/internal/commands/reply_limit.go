package commands

import "redlock-proxy/internal/fault"

// A short command can ask for one large value many times. So a reply is measured before it is
// built, and before the writes of its command or transaction are stored.

// SmallReply is the size up to which a reply needs no [Env.ReplyRoom].
const SmallReply = 64 << 10

var errReplyTooLarge = fault.New(fault.Limit, "ERR redlock-proxy: the reply exceeds --maxmemory-clients; nothing was changed, ask for fewer values at a time")

func (e *Env) fits(size int) bool {
	return size <= SmallReply || e.ReplyRoom == nil || size <= e.ReplyRoom()
}
