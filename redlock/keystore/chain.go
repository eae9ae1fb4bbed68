package keystore

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register"
)

// Followers are tasks that must take effect after another, the leader, and in order. As many as
// possible run in the leader's register operation or transaction, so that no retry can reorder or repeat them.
//
// Done is called for a prefix of the followers, before the leader's. The others have had no
// effect, and the caller must start them after the leader.
type Followers interface {
	// Tasks returns the followers so far. A later call may only add to them.
	Tasks() []*Task
	// Size returns the bytes of a reply.
	Size(reply any) int
}

// maxChainReplies is the size of replies at which a chain ends.
const maxChainReplies = 64 << 10

// chain is a task on one group with its followers.
type chain struct {
	leader    *Task
	followers []*Task
	early     int  // followers that arrived before the operation began
	closed    bool // no more are added
	tried     int  // followers that some attempt has run
	usable    int  // followers before the first that was aborted after a write
}

func newChain(leader *Task) *chain {
	c := &chain{leader: leader, closed: leader.Followers == nil}
	c.collect()
	c.early = len(c.followers)
	return c
}

func (c *chain) collect() {
	if !c.closed {
		c.followers = c.leader.Followers.Tasks()
		c.usable = len(c.followers)
	}
}

func (c *chain) readOnly() bool {
	frozen := c.leader.Handover != nil // otherwise a Prepare could freeze the key of a string lock
	return c.leader.ReadOnly && !slices.ContainsFunc(c.followers, func(t *Task) bool { return !t.ReadOnly && (frozen || !t.IfStored) })
}

// step is [group.runTask] for the whole chain. The leader's run lists those of the followers.
func (c *chain) step(g *group) register.Result {
	g.began = cmp.Or(g.began, g.s.now())
	result := g.runTask(c.leader)
	if r, ran := result.Reply.(*run); !ran || r.void() || !g.Keys.Next() {
		return result
	}
	n := min(c.early, c.usable)
	if result.Write { // a read may be older than a later follower, whereas an Accept is newer
		if g.s.now()-g.began < time.Millisecond { // or its TTLs would count from before its request
			c.collect()
		}
		n, c.closed = c.usable, true
	}
	if n > 0 {
		c.follow(g, c.followers[:n], &result)
	}
	return result
}

// follow runs tasks up to the first that cannot share the operation, and adds them to its result.
func (c *chain) follow(g *group, tasks []*Task, result *register.Result) {
	first := result.Reply.(*run)
	end := g.began + g.s.times.Step() // the attempt's TTLs have begun
	last := first
	size := 0
	stored := keyMap{}
	if t := c.leader; t.Handover != nil && len(t.Keys) == 1 {
		stored.add(t.Keys[0])
	}
	for i, t := range tasks {
		stored.addStored(last)
		if size += c.leader.Followers.Size(last.Reply); size >= maxChainReplies || g.s.now() > end || !g.admits(t, stored) {
			return
		}
		c.tried, t.misses = max(c.tried, i+1), 0
		if last = g.runTask(t).Reply.(*run); lacksDeclared(t, last) {
			result.Needs = g.neededBy(tasks[i:])
			return
		}
		if !c.keep(g, i, last) {
			return
		}
		first.followers = append(first.followers, last)
		result.Write, result.TTL = result.Write || last.Changed, min(result.TTL, last.ttl)
	}
}

// keep reports whether the run of follower i counts. If not, and it has written, the chain must
// run again without it.
func (c *chain) keep(g *group, i int, r *run) bool {
	if r.void() {
		g.Keys.Forget()
	}
	if !g.Keys.Next() {
		c.usable = i
		c.closed = true
		g.shortened = true
		return false
	}
	return !r.void()
}

// admits reports whether a follower may run on the group. stored are the keys that the chain has
// found or written, or that Redlock has handed over.
func (g *group) admits(t *Task, stored keyMap) bool {
	return g.covers(t) && t.mayFollow(stored)
}

// mayFollow reports whether a follower may join an operation that has these keys in the register.
func (t *Task) mayFollow(stored keyMap) bool {
	return !t.unsettled() && (!t.IfStored || stored.has(t.Keys...))
}

func (g *group) covers(t *Task) bool {
	name, one := commonGroup(t.Keys)
	return one && bytes.Equal(name, g.view.Group)
}

// lacksDeclared reports whether a run missed one of its task's declared keys.
func lacksDeclared(t *Task, r *run) bool {
	return len(r.missing) > 0 && !t.IfStored && slices.ContainsFunc(t.Keys, func(key []byte) bool { return bytes.Equal(key, r.missing[0]) })
}

// neededBy returns the declared keys that the view lacks, so that one round loads them all.
func (g *group) neededBy(tasks []*Task) (keys [][]byte) {
	for _, t := range tasks {
		if !t.IfStored && g.covers(t) {
			keys = append(keys, g.lacking(t.Keys)...)
		}
	}
	return keys
}

// done answers the followers that took effect with the leader's run, and then the leader.
func (c *chain) done(first *run, group []byte, write register.Result) {
	c.leader.recordLateRenewals(first.Accessed)
	for i, r := range first.followers {
		c.followers[i].recordLateRenewals(r.Accessed)
	}
	for i, r := range first.followers {
		r.dependOn(group, write)
		c.followers[i].Done(r.Result, nil)
	}
	first.dependOn(group, write)
	c.leader.Done(first.Result, nil)
}

// fail ends the tasks that may have taken effect. Without a quorum the others fail too, or each
// would wait for the masters in turn.
func (c *chain) fail(err error) {
	failed := c.followers[:c.tried]
	if noQuorum := new(redlock.NoQuorumError); errors.As(err, &noQuorum) {
		failed = c.followers
	} else if errors.As(err, new(register.OversizeError)) {
		failed = nil
	}
	for _, t := range failed {
		t.Done(Result{}, err)
	}
	c.leader.Done(Result{}, err)
}

func (r *run) void() bool { return r.err != nil || len(r.missing) > 0 }

// Stored reports whether the task found a key in the register, or wrote it.
func (r *Result) Stored(key []byte) bool {
	return slices.ContainsFunc(r.Accessed, func(a Access) bool { return a.stored() && bytes.Equal(a.Key, key) })
}

func (a *Access) stored() bool { return a.life > 0 || a.Written }

// addStored adds the keys that a run has found or written.
func (m keyMap) addStored(r *run) {
	for i := range r.Accessed {
		if a := &r.Accessed[i]; a.stored() && !m.has(a.Key) {
			m.add(a.Key)
		}
	}
}
