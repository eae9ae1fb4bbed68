package exec

import (
	"errors"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register"
	"redlock-proxy/resp"
	"redlock-proxy/resp/commands"
	"redlock-proxy/resp/keyspace"
)

const (
	errLockAndMore = "ERR redlock-proxy: the key is a lock stored as a string and cannot be modified in place; create counters with INCR, then EXPIRE"
	errNotPlain    = "WRONGTYPE the key holds a counter or collection, or did within the last minute; use another key for REDLOCK LOCK, FENCE and KEEP"
	errForeign     = "WRONGTYPE another program wrote this key directly to the masters; use dedicated masters for locks"
	errTooLate     = "NOQUORUM too slow: the write was applied, but its keys may expire early; check their TTL before relying on them"
)

// proposal is a command that runs in the register, on the keys of a group.
type proposal struct {
	name     []byte
	ran      commands.Ran // of the committed attempt
	err      error
	result   register.Result
	tries    int // see restartTTLs
	waits    int // see awaitKeyExpiry
	observer groupObserver
	all      *groups // set if a script spans several groups
}

func newProposal(cmd *commands.Command) (g *proposal, errText string) {
	name, errText := cmd.Group()
	if all := cmd.Groups(); errText != "" && len(all) > 1 {
		return &proposal{name: all[0], all: &groups{errText: errText, found: make([]found, len(all)), names: all}}, ""
	}
	return &proposal{name: name}, errText
}

// startProposal submits a parsed command to the register.
func (j *job) startProposal() {
	j.access()
	group, errText := newProposal(&j.cmd)
	if j.rejected(errText) || !j.open() {
		return
	}
	j.state, j.group = proposing, group
	j.slot.AddKey(0, j.cmd.DB, group.name)
	for _, key := range j.cmd.Keys() {
		j.slot.AddKey(0, j.cmd.DB, key)
	}
	j.pending.Store(1)
	j.slot.Submit(j, true)
}

// propose starts the register operation.
func (j *job) propose() {
	g := j.group
	switch r, err := j.engine.Register(j.cmd.DB); {
	case err != nil:
		g.err = err
		j.finishOne()
	case g.all != nil:
		j.runOnAll(r)
	default:
		op := keysOp(j.q, g.name, j.runOn, j.committed)
		op.ReadOnly = j.cmd.OnlyLooks()
		r.Do(op)
	}
}

func (j *job) runOn(keys *keyspace.Keys) any {
	return j.group.observer.run(&j.origin, j.cmd.DB, keys, func(keys *keyspace.Keys) any { return j.cmd.RunOn(keys, j.slot.Proto) })
}

func (j *job) committed(r register.Result, err error) {
	g := j.group
	g.err, g.result = err, r
	g.observer.commit(&j.origin, j.cmd.DB)
	switch reply := r.Reply.(type) {
	case commands.Ran:
		g.ran = reply
	case error:
		g.err = reply
	}
	j.finishOne()
}

// proposed replies with the register's result, or turns to the quorum for a string lock.
func (j *job) proposed() {
	g := j.group
	switch isLock := errors.Is(g.err, register.ErrString); {
	case errors.Is(g.err, errNotOneGroup):
		j.slot.Fail(g.all.errText)
	case isLock && g.all != nil:
		j.slot.Fail(errLockAndMore)
	case isLock && j.cmd.NeedsKeys():
		j.run(inspecting, &redlock.Swap{Key: g.name})
	case isLock && len(j.cmd.Swaps) == 1:
		j.group, j.routed = nil, true
		j.run(voting, &j.cmd.Swaps[0])
	case errors.Is(g.err, register.ErrForeign):
		j.slot.Fail(errForeign)
	case g.err != nil:
		j.slot.Fail(noQuorum(g.err))
	case !j.awaitKeyExpiry():
		j.slot.Reply = append(j.slot.Reply[:0], g.ran.Reply...)
		j.engine.publish(g.ran.Published)
		j.engine.blocked.pushed(j.cmd.DB, g.ran.Pushed)
		j.slot.Complete()
	}
}

// inspected runs the command on the string lock that the quorum read. It may not change it.
func (j *job) inspected() {
	seen := &j.outs[0]
	if seen.Err != nil {
		j.slot.Fail(noQuorum(seen.Err))
		return
	}
	keys := keyspace.New(j.group.name, nil)
	if seen.State.Kind == redlock.Text {
		keys = keyspace.NewString(j.group.name, seen.State.Value, seen.State.TTL)
	}
	ran := j.cmd.RunOn(keys, j.slot.Proto)
	if ran.Changed {
		j.slot.Fail(errLockAndMore)
		return
	}
	j.slot.Reply = append(j.slot.Reply[:0], ran.Reply...)
	j.slot.Complete()
}

// proposalIsLate reports whether keys could expire before the TTL that the reply promises.
func (j *job) proposalIsLate() bool {
	g := j.group
	return g != nil && g.result.Until != 0 && j.q.Now() > g.result.Until
}

// restartTTLs sets the TTLs of a late proposal again. It reports whether the slot will be
// completed once more.
func (j *job) restartTTLs() bool {
	if !j.proposalIsLate() {
		return false
	}
	g := j.group
	r, err := j.engine.Register(j.cmd.DB)
	switch g.tries++; {
	case err != nil || g.tries > maxTries:
		j.slot.Reply, g.result = resp.AppendError(j.slot.Reply[:0], errTooLate), register.Result{}
		return false
	case g.all != nil:
		j.pending.Store(1)
		j.runOnAll(r)
	default:
		r.Renew(&register.Op{Group: g.name, Done: func(result register.Result, err error) {
			if g.result = result; err != nil {
				j.slot.Fail(errTooLate)
			} else {
				j.slot.Complete()
			}
		}}, g.result)
	}
	return true
}
