package forward

import (
	"strings"

	"github.com/tidwall/redcon"

	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/membership"
	"redlock-proxy/resp"
)

var errLockDatabase = fault.New(fault.Limit, "ERR DB index is out of range for lock keys, which need a database from 0 to 15")

// selected returns the database of a well-formed SELECT, and otherwise -1.
func selected(args [][]byte) int {
	if len(args) == 2 && is(args, "select") {
		if n, ok := keyspace.ParseInt(args[1]); ok && n >= 0 && n == int64(int32(n)) {
			return int(n)
		}
	}
	return -1
}

// selectsOnBackend reports whether a command is a SELECT that only the data backend can serve.
func (c *Conn) selectsOnBackend(args [][]byte) bool {
	if c.queueing() {
		return is(args, "select") && (c.tx.Remote() || !c.txBoundToMasters())
	}
	return selected(args) >= membership.MaxDatabases
}

// checkDatabase returns the data backend's error for a database that it does not have.
func (c *Conn) checkDatabase(db int) *fault.Error {
	_, err := c.cfg.Redis.Shared(c.cfg.Context, c.client.ID(), db, c.client.Proto)
	switch {
	case err == nil:
		return nil
	case strings.Contains(err.Error(), "out of range"): // the text is Redis's
		return fault.Invalid(err.Error())
	}
	return backendError(err)
}

func (c *Conn) serveSelect(slot *pipeline.Slot, db int) {
	if err := c.checkDatabase(db); err != nil {
		slot.Reject(err)
		return
	}
	c.client.Select(db)
	slot.Answer(resp.AppendStatus(slot.Reply, "OK"))
}

// queueSelect notes the database in which a remote transaction will end.
func (c *Conn) queueSelect(slot *pipeline.Slot, cmd redcon.Command) {
	if db := selected(cmd.Args); db >= 0 {
		switch err := c.checkDatabase(db); {
		case err == nil:
			c.txDB = &db
		case err.Cause != fault.Client: // which EXEC will report
			c.fail(slot, err)
			return
		}
	}
	c.sendQueued(slot, cmd)
}

// followSelect switches to the database that a transaction has selected on the data backend.
func (c *Conn) followSelect(db int) {
	c.client.Select(db)
	if c.used.Use(db, c.client.Proto) != nil { // the connection must not keep the old number
		closeAll(c.dedicated.Swap(nil))
	}
}
