// Package dial speaks with the servers that are masters: it knows how to reach
// one, with TLS and a password, and puts questions to it in RESP2.
//
//	conn, err := dial.Open(ctx, &addr)
//	c := dial.Conn{Conn: conn}
//	err = c.Login(&addr, 0)
//	replies, err := c.Do([]string{"PING"}, []string{"TIME"})
//
// The rules a reader needs:
//
//   - What a server says is measured before anybody parses it, and a reply that
//     is too long, too deep or was not asked for ends the connection: a server
//     that talks nonsense harms nobody but itself.
//   - Replies of [Conn.Ask] and [Conn.Receive] are good until the next call, those
//     of [Conn.Do] for ever.
//   - [ErrLost] says that nothing was sent. After any other error the server may
//     have done what it was told.
//   - A server that is down is tried again after pauses that grow: [Again].
//
// It knows nothing of locks, nor of who may vote.
package dial
