package masters

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"redlock-proxy/internal/finding"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/membership"
)

// Only the proxy that runs the scrub finds foreign keys. It leaves their count on the masters,
// so that every proxy gives the same warning.

const (
	foreignPeriod = time.Second      // between two writes, and between two reads
	foreignLife   = 10 * time.Second // covers a takeover of the scrub

	foreignRemedy = "An application's Redis belongs in --data, not in --masters: a resync copies strings to other masters, " +
		"and old values can return. For harmless keys, set --ignore-foreign-keys."
)

func foreignKey(quorum string) string { return membership.OwnKey(quorum, "foreign") }

// foreignNote counts the foreign keys of a database, except the ignored ones.
type foreignNote struct {
	Keys    int    `json:"keys"`
	Example string `json:"example"` // a quoted key and its master
}

// watchForeign keeps d.foreignKeys up to date until ctx ends.
func (d *database) watchForeign(ctx context.Context) {
	for s := d.reconciler; s.tasks.Sleep(ctx, foreignPeriod) == nil; {
		d.foreignKeys.Store(d.readForeign(ctx))
	}
}

// readForeign returns nil if there is no note.
func (d *database) readForeign(ctx context.Context) (n *foreignNote) {
	r := d.reconciler.roster()
	if r.isEmpty() {
		return nil
	}
	text, err := r.peers[0].IO().Note(ctx, foreignKey(d.reconciler.config.Name))
	if err != nil || json.Unmarshal([]byte(text), &n) != nil {
		return nil
	}
	return n
}

func (c *Cluster) foreignFinding() health.Finding {
	keys, first := 0, ""
	for db, d := range c.eachInUse {
		if n := d.foreignKeys.Load(); n != nil {
			if keys += n.Keys; first == "" {
				first = fmt.Sprintf("%s in database %d", n.Example, db)
			}
		}
	}
	if keys == 0 {
		return health.Finding{}
	}
	return health.Finding{
		Name: finding.ForeignKeys, Severity: health.Warning, State: "found",
		Problem: fmt.Sprintf("Another program has written to the masters (keys: %d).", keys),
		Detail:  "Find the program that wrote " + first + ".", // the key may be a session ID
		Action:  foreignRemedy,
	}
}
