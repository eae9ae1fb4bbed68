package absence

import "time"

// Origin is the connection and the database of a command that has started. It is safe for concurrent
// use, and may outlive the connection. The zero value is for the proxy's own work, which never waits.
type Origin struct {
	client *Client
	db     int
}

// In returns the origin of the client's commands in a database.
func (c *Client) In(db int) Origin { return Origin{c, db} }

// Held reports whether the command must not act on what it has read at a Clock time, either for the
// moment or because it is [Origin.Dropped].
func (o Origin) Held(at time.Duration) bool {
	return o.client != nil && (o.client.monitor.holds(o.db, at) || o.client.isOutdated())
}

// Dropped reports whether the command must never act again, because the proxy was replaced.
func (o Origin) Dropped() bool { return o.client != nil && o.client.isOutdated() }

// Departed reports whether the command's client has closed the connection, or was disconnected.
func (o Origin) Departed() bool { return o.client != nil && o.client.conn.Departed() }
