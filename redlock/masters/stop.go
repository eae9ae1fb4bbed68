package masters

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync"

	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/redlock/membership"
)

// One master may be stopped if, in every database, all members vote and hold the same locks.
// Repair backlogs cannot prove that, because they overflow and end with their proxy. So the
// masters are compared after every admission, and whenever a proxy has missed one of them or has
// vanished (stop_proxies.go).
//
// stop_note.go has the protocol between proxies, and stop_ready.go the mark for Kubernetes.

// OKToStop says whether one master may be stopped now. Before it says yes it asks all masters,
// which takes two round trips per database and at most five seconds.
func (c *Cluster) OKToStop() health.Stop {
	root := c.inUse()[0]
	if root.reconciler == nil {
		return health.Stop{Reason: "the masters are embedded in this proxy"}
	}
	ctx, cancel := context.WithTimeout(c.ctx, root.reconciler.times().StopQuery())
	defer cancel()
	answer, shared := make(chan health.Stop, 1), make(chan objection, 1)
	// The objection matters only after a yes. If that is likely, it is read meanwhile.
	ask := sync.OnceFunc(func() { go func() { shared <- root.verifier.sharedObjection(ctx) }() })
	if c.lastFoundOK() {
		ask()
	}
	go func() { answer <- signal{root.verifier, c.otherVerifiers}.confirm(ctx) }()
	stop := health.Stop{Reason: "a master does not answer in time"}
	select {
	case stop = <-answer:
	case <-ctx.Done():
	}
	if size, need := root.quorum.Size(); stop.OK && size == need {
		stop = health.Stop{Reason: fmt.Sprintf("a quorum of %d needs every master", size)}
	} else if size > need {
		slow := c.slowness().objection()
		if slow.Reason == "" && stop.OK {
			ask()
			slow = <-shared
		}
		stop = slow.apply(stop, c.suspects())
	}
	stop.Disputed, stop.Examples = c.disputes()
	return stop
}

// lastFoundOK reports whether the last check said yes in every database with a membership record.
func (c *Cluster) lastFoundOK() bool {
	for n, d := range c.eachInUse {
		if last := d.verifier.finding.Load(); !last.OK && (last.used || n == 0) {
			return false
		}
	}
	return true
}

func (c *Cluster) startVerifier(d *database) {
	host, _ := os.Hostname() // only for messages
	d.verifier = newVerifier(d, host)
	d.reconciler.tasks.Start(func() { d.verifier.run(c.ctx) })
	if d.reconciler.root == nil {
		d.reconciler.tasks.Start(func() { signal{d.verifier, c.otherVerifiers}.markReadiness(c.ctx) })
		d.reconciler.tasks.Start(func() { c.reportSlowness(c.ctx, d.verifier) })
	}
}

// disputes sums up the disputed keys of all databases.
func (c *Cluster) disputes() (keys int, examples []string) {
	for n, d := range c.eachInUse {
		last := d.verifier.finding.Load()
		keys += last.Disputed
		for _, key := range last.Examples {
			examples = append(examples, fmt.Sprintf("%s in database %d", key, n))
		}
	}
	return keys, examples
}

// signal combines the findings of all databases.
type signal struct {
	root *verifier // of database 0
	// others returns those of the other databases that any proxy has used.
	others func(ctx context.Context) ([]*verifier, error)
}

// confirm is [verifier.confirm] for all databases. Database 0 comes first, because its
// record lists the others.
func (g signal) confirm(ctx context.Context) health.Stop {
	if stop := g.root.confirm(ctx); !stop.OK {
		return stop
	}
	others, err := g.others(ctx)
	if err != nil {
		return health.Stop{Reason: "cannot list the databases: " + err.Error()}
	}
	stops := make([]health.Stop, len(others))
	g.root.reconciler.tasks.All(len(others), func(i int) { stops[i] = others[i].confirm(ctx) })
	if i := slices.IndexFunc(stops, func(s health.Stop) bool { return !s.OK }); i >= 0 {
		stops[i].Reason = fmt.Sprintf("in database %d, %s", others[i].reconciler.db, stops[i].Reason)
		return stops[i]
	}
	return health.Stop{OK: true}
}

// otherVerifiers opens every database that has a membership record. Otherwise nobody would
// resync a database whose clients are idle or whose proxies have ended.
func (c *Cluster) otherVerifiers(ctx context.Context) (others []*verifier, err error) {
	databases := c.inUse()
	peers, _ := databases[0].reconciler.voting()
	var unknown []string
	for n, listed := 1, listedDatabases(peers); n < len(databases); n++ {
		if d := databases[n]; d != nil && d.verifier.finding.Load().used {
			others = append(others, d.verifier)
		} else if listed.Has(n) {
			unknown = append(unknown, strconv.Itoa(n))
		}
	}
	if len(unknown) == 0 {
		return others, nil
	}
	recorded, err := recordedDatabases(ctx, peers, unknown)
	for n := 1; n < len(databases) && err == nil; n++ {
		var d *database
		if recorded.Has(n) {
			if d, err = c.database(n); err == nil {
				others = append(others, d.verifier)
			}
		}
	}
	return others, err
}

// listedDatabases returns the databases that the records of database 0 do not rule out.
func listedDatabases(peers []peer) (listed membership.Bitset) {
	for _, p := range peers {
		r, err := p.u.config.Parse(p.u.snapshot().record)
		if err != nil || r.Databases == 0 {
			return ^membership.Bitset(0)
		}
		listed |= r.Databases
	}
	return listed
}

//go:embed stop_databases.lua
var databasesScript string

// recordedDatabases returns those of some databases in which a peer has a membership record.
func recordedDatabases(ctx context.Context, peers []peer, databases []string) (recorded membership.Bitset, err error) {
	for _, p := range peers {
		command := p.conn.client.B().Arbitrary("EVAL", databasesScript, "1", membership.RecordKey(p.u.config.Name)).Args(databases...).Build()
		found, err := p.conn.client.Do(ctx, command).AsIntSlice()
		if err != nil {
			return 0, replica.Blame(p, err)
		}
		for _, n := range found {
			recorded.Set(int(uint64(n) % membership.MaxDatabases))
		}
	}
	return recorded, nil
}
