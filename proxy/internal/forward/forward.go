// Package forward passes non-lock commands through to the data backend, and locates locks
// while they migrate.
//
// Forwarded commands have pipeline slots like all others, so replies keep their order.
// Effects keep their order too: a lock must not be released before the writes that it
// guards. When a client switches between locks and data, all earlier commands finish first.
package forward

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tidwall/redcon"

	"redlock-proxy/proxy/admin"
	"redlock-proxy/proxy/data"
	"redlock-proxy/proxy/internal/exec"
	"redlock-proxy/proxy/internal/multi"
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/proxy/moving"
	"redlock-proxy/resp/commands"
)

// Config is shared by the connections of a server.
type Config struct {
	Context   context.Context // ends when the server shuts down
	Redis     *data.Redis
	Moves     *moving.Moves
	Admin     *admin.Commands
	OpTimeout time.Duration
	Receivers func(channel string) int64 // counts this proxy's subscribers
}

// Owner is the session of a [Conn].
type Owner interface {
	// DeniedOnData rejects a command that the user may not run on the data backend, and
	// reports whether it did.
	DeniedOnData(slot *pipeline.Slot, args [][]byte) bool
	// DialLocks opens an in-process connection, as the same user, that forwards nothing.
	DialLocks() net.Conn
}

// Conn forwards the commands of one client. Only the reader may call its methods, except
// for Close and CloseWrite.
type Conn struct {
	cfg    *Config
	owner  Owner
	client *admin.Client
	pipe   *pipeline.Pipeline
	locks  *exec.Conn
	tx     *multi.Transaction

	route
	lastSide data.Side    // of the last command with keys
	watched  []byte       // a key that is watched on the data backend, or nil
	txTerm   *moving.Term // of the locks in the transaction

	exclusive bool                         // the client has stopped using the shared backend connection
	dedicated atomic.Pointer[data.Conn]    // replaces the shared connection
	lookups   [2]atomic.Pointer[data.Conn] // see lookupConn
	used      *data.Conn                   // took the last command
	batch     *pipeline.Slot               // of the last command, if the next may share it
	inFlight  int                          // commands since the pipeline was last empty
}

// route says where the current command goes.
type route struct {
	side      data.Side
	errText   string       // why it can go nowhere
	light     bool         // it is short and cannot block
	term      *moving.Term // nil unless it uses a lock
	migrating bool         // its locks may be on either side
}

// Init prepares a zero Conn for use.
func (c *Conn) Init(cfg *Config, owner Owner, client *admin.Client, pipe *pipeline.Pipeline, locks *exec.Conn, tx *multi.Transaction) {
	c.cfg, c.owner, c.client, c.pipe, c.locks, c.tx = cfg, owner, client, pipe, locks, tx
}

// Route decides where a command goes, before its slot is appended. It waits for earlier
// commands that went elsewhere, and reports whether the connection is still usable.
func (c *Conn) Route(cmd redcon.Command) bool {
	c.side, c.errText = c.cfg.Redis.SideOf(cmd.Args)
	c.applyPhase(cmd.Args)
	before := c.lastSide
	if c.errText == "" && (c.side == data.Locks || c.side == data.Data) {
		c.lastSide = c.side
	}
	forwarded := c.side != data.Own && c.side != data.Locks
	c.light = forwarded && len(cmd.Raw) < pipeline.MaxWrite && c.cfg.Redis.MayShare(cmd.Args)
	unshares := !c.exclusive && (forwarded && !c.mayShare() || c.migrating)
	c.exclusive = c.exclusive || unshares
	switches := c.lastSide != before && before != data.Own
	if (unshares || switches || c.changesBackend(cmd.Args) || c.migrating) && !c.pipe.AwaitEmpty() {
		return false
	}
	if c.side == data.Server && !c.reachable() {
		c.side = data.Own // some clients need these replies even to use locks
	}
	return true
}

// ToData reports whether the routed command is for the data backend alone.
func (c *Conn) ToData() bool { return c.side == data.Data || c.side == data.Server }

// Term returns the migration term of the routed command, or nil.
func (c *Conn) Term() *moving.Term { return c.term }

// Serve handles the routed command. It reports false if the proxy must execute it.
func (c *Conn) Serve(slot *pipeline.Slot, cmd redcon.Command) bool {
	switch {
	case c.migrating && c.serveUnmigrated(slot, cmd.Args):
	case c.tx.Remote():
		return c.queueRemote(slot, cmd)
	case c.tx.Local():
		return c.queueUndecided(slot, cmd)
	case is(cmd.Args, "unwatch"):
		c.unwatch()
		return false
	case c.errText != "":
		slot.Reject(c.errText)
	case is(cmd.Args, "watch"):
		return c.watch(slot, cmd)
	case c.side == data.Both:
		c.sendScript(slot, cmd)
	case c.side == data.Own, c.side == data.Locks:
		return false
	case is(cmd.Args, "publish") && len(cmd.Args) == 3:
		c.sendPublish(slot, cmd)
	default:
		if c.term == nil {
			c.cfg.Redis.NoteStray(cmd.Args, func() (bool, bool) { return c.isLockScript(cmd.Args) })
		}
		c.send(slot, cmd.Raw, slot)
	}
	return true
}

func is(args [][]byte, name string) bool { return strings.EqualFold(string(args[0]), name) }

// isLockScript reports whether a script acquires, extends or releases a lock.
func (c *Conn) isLockScript(args [][]byte) (isLock, known bool) {
	var cmd commands.Command
	if errText := c.client.Account.Rights().Env.Parse(&cmd, args, c.client.DB); errText != "" {
		return false, !strings.HasPrefix(errText, "NOSCRIPT")
	}
	switch cmd.Kind {
	case commands.KindAcquire, commands.KindRenew, commands.KindRelease, commands.KindExtend:
		return true, true
	}
	return false, true
}
