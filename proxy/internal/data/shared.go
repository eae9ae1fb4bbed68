package data

import "context"

// A client needs no connection of its own as long as its commands neither wait for something
// nor leave something behind on their connection. What many clients send at a time goes out
// in one write, and comes back in one read.

// lane is where a shared connection leads to. There are as many for one database as can be
// read at a time.
type lane struct{ db, proto, number int }

// Shared returns a connection for a client, of which id tells it from others. It may be
// closed for more commands at any time, see [Conn.Send]: behind a long reply nobody waits
// but those who did when it began.
func (r *Redis) Shared(ctx context.Context, id int64, db, proto int) (*Conn, error) {
	at := lane{db, proto, int(id % r.lanes)}
	r.mu.Lock()
	c := r.shared[at]
	r.mu.Unlock()
	if c != nil && !c.Lost() {
		return c, nil
	}
	c, err := r.connect(ctx, db, proto, &Conn{shared: true})
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if other := r.shared[at]; other != nil && !other.Lost() { // somebody was quicker
		c.Close()
		return other, nil
	}
	r.shared[at] = c
	return c, nil
}

// retireShared lets nobody new on the connections that there are: when the server is back they may
// be dead, which TCP notices after a quarter of an hour.
func (r *Redis) retireShared() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.shared {
		c.retire(r.cfg.DataTimeout)
	}
	clear(r.shared)
}

// MayShare reports whether a command may go over a shared connection. It must not block, and must
// be a script or a command that scripts can run.
func (r *Redis) MayShare(args [][]byte) bool {
	c := r.find(args)
	return c != nil && c.Shareable && (len(c.Keys) > 0 || isStateless(c.Name))
}

// isStateless reports whether a command without keys is known to leave nothing on its connection.
// No server's table says so, and therefore this list is not generated: scripts can run HIMPORT PREPARE,
// although it defines a fieldset on its connection. Omitting a command only costs a dedicated connection.
func isStateless(name string) bool {
	switch name {
	case "dbsize", "flushall", "flushdb", "info", "keys", "lastsave", "publish", "randomkey", "scan", "select", "spublish", "swapdb", "time",
		"command", "command|count", "command|docs", "command|getkeys", "command|getkeysandflags", "command|info", "command|list",
		"memory|stats", "slowlog", "slowlog|get", "slowlog|len", "slowlog|reset":
		return true
	}
	return false
}
