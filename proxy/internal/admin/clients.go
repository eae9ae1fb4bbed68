package admin

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/internal/fault"
	"redlock-proxy/internal/grants"
	"redlock-proxy/proxy/internal/acl"
	"redlock-proxy/proxy/internal/cluster"
	"redlock-proxy/proxy/internal/tracking"
)

// Client is what a command may see and change of its connection, which embeds it.
//
// Only the goroutine that reads the connection writes it, and may read it freely.
// CLIENT LIST of other connections reads it too, so writing what stands below
// the mutex takes the mutex.
type Client struct {
	id          int64
	addr, laddr string           // the peer's address and the one it connected to
	identity    *grants.Identity // has its name
	created     time.Time
	lastSeen    atomic.Int64 // of the last command, a time.Duration since created

	Cluster *cluster.Node // set on the Cluster port, before the first command

	Command atomic.Pointer[string] // the name of the last command
	Killer  interface{ Kill() }    // closes the connection from any goroutine; set it before [Commands.Welcome]

	tracking tracking.State

	unblock atomic.Pointer[func(withError bool) bool] // see [Client.SetBlocked]

	Wait     time.Duration // before the last command is answered
	Listed   bool          // the journal has the details of the last command's error
	cause    *fault.Cause  // of the running command, see [Commands.Serve]
	Locked   bool          // it has sent a lock command
	Killed   bool          // by its own CLIENT KILL: close the connection after the reply
	unserved int           // how often it asked for what is no lock

	mu              sync.Mutex
	libName, libVer string // CLIENT SETINFO
	user            string
	Account         *acl.Account // of the user; it counts only if authed
	Authed          bool         // may use the proxy
	Proto           int          // 2 or 3
	DB              int
	noEvict         bool
	noTouch         bool

	channels, patterns int // that it subscribes to
	shardChannels      int
}

// Touch notes that a command arrived. The time of day would do only until
// somebody sets the clock.
func (c *Client) Touch(now time.Time) { c.lastSeen.Store(int64(now.Sub(c.created))) }

// ID, Addr, Name and Identity are for [status.Client].
func (c *Client) ID() int64                  { return c.id }
func (c *Client) Addr() string               { return c.addr }
func (c *Client) Name() string               { return c.identity.Name() }
func (c *Client) Identity() *grants.Identity { return c.identity }

// Library returns the LIB-NAME of CLIENT SETINFO.
func (c *Client) Library() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.libName
}

// set changes c under its mutex.
func (c *Client) set(change func(c *Client)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(c)
}

// Clients knows the open connections. Its zero value is empty.
type Clients struct {
	mu     sync.Mutex
	lastID int64
	open   map[int64]*Client
}

// add registers a new connection and gives it its id.
func (t *Clients) add(c *Client) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open == nil {
		t.open = map[int64]*Client{}
		// An ID from another proxy should name nobody here. Some libraries parse IDs as 32-bit integers.
		t.lastID = rand.Int64N(1 << 30)
	}
	t.lastID++
	c.id = t.lastID
	t.open[c.id] = c
}

// Count returns the number of open connections.
func (t *Clients) Count() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.open)
}

// census returns how many clients are blocked, and how many have CLIENT TRACKING on.
func (t *Clients) census() (blocked, tracks int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range t.open {
		if c.unblock.Load() != nil {
			blocked++
		}
		if c.Tracks() {
			tracks++
		}
	}
	return blocked, tracks
}

func (t *Clients) find(id int64) *Client {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.open[id]
}

// all returns the open connections, the oldest first.
func (t *Clients) all() []*Client {
	t.mu.Lock()
	list := slices.Collect(maps.Values(t.open))
	t.mu.Unlock()
	sort.Slice(list, func(i, j int) bool { return list[i].id < list[j].id })
	return list
}

// Welcome prepares c for a connection that was accepted and registers it, until
// [Commands.Goodbye] is called.
func (s *Commands) Welcome(c *Client, addr, laddr string) {
	c.addr, c.laddr = addr, laddr
	c.identity = &grants.Identity{Addr: addr}
	c.created = time.Now()
	c.Touch(c.created)
	s.freshLogin(c)
	s.cfg.Clients.add(c)
}

// Goodbye forgets the connection.
func (s *Commands) Goodbye(c *Client) {
	c.identity.Close()
	s.cfg.Clients.mu.Lock()
	defer s.cfg.Clients.mu.Unlock()
	delete(s.cfg.Clients.open, c.id)
}

// Silence is how long ago the last command arrived.
func (c *Client) Silence(now time.Time) time.Duration {
	return now.Sub(c.created) - time.Duration(c.lastSeen.Load())
}

// Login is who the client is, and whether it may use the proxy. Any goroutine may ask.
func (c *Client) Login() (a *acl.Account, authed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.Account, c.Authed
}

// LogInAs makes c the user that o is.
func (c *Client) LogInAs(o *Client) {
	account, authed := o.Login()
	c.set(func(c *Client) { c.user, c.Account, c.Authed = o.user, account, authed })
}

// LogOut is for a user who is gone.
func (c *Client) LogOut() { c.set(func(c *Client) { c.Authed = false }) }

// Subscribes notes to how many channels and patterns the client subscribes.
func (c *Client) Subscribes(channels, patterns int) {
	c.set(func(c *Client) { c.channels, c.patterns = channels, patterns })
}

// SubscribesToShards sets the number of shard channels to which the client subscribes.
func (c *Client) SubscribesToShards(channels int) {
	c.set(func(c *Client) { c.shardChannels = channels })
}
