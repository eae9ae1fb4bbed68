package absence

import "time"

// ShortestPatience is how long a client is assumed to wait for a reply. A shorter pause of the
// proxy must not cost a release.
const ShortestPatience = time.Second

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

// Departed reports whether the client of a command has closed the connection, or was disconnected. It
// also returns the Clock time since which the client may have used another proxy: the command's
// arrival, or the end of a later absence in which the other proxies have denied serving.
func (o Origin) Departed(arrived time.Duration) (since time.Duration, departed bool) {
	if o.client == nil || !o.client.conn.Departed() {
		return 0, false
	}
	m := o.client.monitor
	m.mu.Lock()
	defer m.mu.Unlock()
	return max(arrived, m.denied), true
}
