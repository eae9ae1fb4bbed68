package exec

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register"
	"redlock-proxy/resp/commands"
	"redlock-proxy/resp/keyspace"
)

// A key's name does not say which engine stores it, so routing has two stages. submit decides
// from the command alone, and reroute corrects that from the masters' votes. A job that
// finds a string lock in the register returns to the quorum, see [job.proposed].

// submit routes a parsed command. errText is the parser's error, which does not apply if the
// command needs the register.
func (j *job) submit(args [][]byte, errText string) {
	switch {
	case j.cmd.NeedsKeys(), errText == "" && j.cmd.Counts() && !mayShadowLock(&j.cmd):
		j.startProposal()
	case errText != "":
		j.engine.Journal.Invalid(j.conn.client, j.cmd.Kind, args, errText)
		j.rejected(errText)
	default:
		j.startLock()
	}
}

// reroute consults the register if the votes show that it may hold one of the keys. It
// reports false if the outcomes are final.
func (j *job) reroute() bool {
	found := false
	for i := range j.outs {
		if j.routed || j.outs[i].Err != nil {
			return false
		}
		found = found || j.needsRegister(i)
	}
	switch {
	case !found:
	case j.early != nil:
		j.ops[0].Outcome, j.outs[0], j.routed = *j.early, *j.early, true
		return false
	case len(j.ops) > 1 || j.watch != nil:
		j.restartInRegister(j.runEachInRegister)
	default:
		j.moveToRegister()
	}
	return found
}

// needsRegister reports whether operation i found a group's record, or found nothing at a key
// that may be stored under its hash tag.
func (j *job) needsRegister(i int) bool {
	out := &j.outs[i]
	if out.Case == redlock.CaseAbsent && mayBeInGroup(&j.ops[i].Swap) {
		_, errText := j.cmd.Group()
		return errText == "" || len(j.ops) > 1
	}
	return out.State.Kind == redlock.WrongType || slices.ContainsFunc(out.Parts, func(s redlock.State) bool { return s.Kind == redlock.WrongType })
}

// mayBeInGroup reports whether a swap has a key with a hash tag and creates no lock.
func mayBeInGroup(swap *redlock.Swap) bool {
	if swap.Absent.Effect != redlock.Keep {
		return false
	}
	tagged := commands.IsElsewhere(swap.Key)
	for i := range swap.And {
		if swap.And[i].Absent.Effect != redlock.Keep {
			return false
		}
		tagged = tagged || commands.IsElsewhere(swap.And[i].Key)
	}
	return tagged
}

// mayShadowLock reports whether a counter's key has a hash tag. The register cannot see a
// string lock at such a key, so the quorum goes first.
func mayShadowLock(cmd *commands.Command) bool {
	_, errText := cmd.Group()
	return errText == "" && len(cmd.Swaps) == 1 && len(cmd.Swaps[0].And) == 0 && commands.IsElsewhere(cmd.Swaps[0].Key)
}

// moveToRegister runs the whole command again, on its group.
func (j *job) moveToRegister() {
	j.waiter.leave(false) // only string locks have queues and fencing tokens
	group, errText := newProposal(&j.cmd)
	if _, fenced, _ := j.cmd.Fenced(j.outs); fenced {
		errText = errNotPlain
	}
	if errText != "" {
		j.slot.Fail(errText)
		return
	}
	j.restartInRegister(func() {
		if j.settleOps() {
			j.state, j.group, j.ops, j.outs = proposing, group, nil, nil
			j.propose()
		}
	})
}

// runEachInRegister replaces the outcomes of those independent keys that need the register.
func (j *job) runEachInRegister() {
	j.routed = true
	for i := range j.outs {
		if !j.needsRegister(i) {
			continue
		}
		j.runInRegister(i, func(reply any, err error) {
			if seen, ok := reply.(commands.Watched); ok {
				j.watch.seen[i] = seen
			} else if out := outcomeOf(reply, err); out != nil {
				j.ops[i].Outcome = *out
			}
		})
	}
	j.finishOne()
}

// runInRegister adds an operation that runs the command on key i alone.
func (j *job) runInRegister(i int, done func(reply any, err error)) {
	key, name := j.ops[i].Swap.Key, j.cmd.Name()
	if name == "mget" {
		name = "get"
	}
	j.pending.Add(1)
	j.change(j.cmd.DB, keyspace.Group(key), func(keys *keyspace.Keys) any {
		if j.watch != nil {
			return watchedIn(j.q, keys, key)
		}
		return keys.Do([][]byte{[]byte(name), key}, time.Now())
	}, func(reply any, err error) {
		done(reply, err)
		j.finishOne()
	})
}

// deleteInRegister runs a DEL on both engines at once if its group was just written, as at
// the end of each Redisson release. It requires that no earlier job can still be rerouted.
func (j *job) deleteInRegister() {
	swap := &j.ops[0].Swap
	if len(j.ops) != 1 || swap.Other.Effect != redlock.Delete || swap.HasToken || !commands.IsElsewhere(swap.Key) {
		return
	}
	if name := j.cmd.Name(); name != "del" && name != "unlink" {
		return
	}
	if r, err := j.engine.Register(j.cmd.DB); err == nil && r.IsAhead(keyspace.Group(swap.Key)) && j.slot.IsFirst() {
		j.runInRegister(0, func(reply any, err error) { j.early = cmp.Or(outcomeOf(reply, err), &redlock.Outcome{}) })
	}
}

// outcomeOf converts the register's reply for one key. It returns nil if the key is in no group.
func outcomeOf(reply any, err error) *redlock.Outcome {
	if errors.Is(err, register.ErrString) || errors.Is(err, register.ErrForeign) {
		return nil
	}
	out := redlock.Outcome{Err: err}
	switch r, _ := reply.(keyspace.Reply); {
	case r.Kind == keyspace.Bulk:
		out.Case, out.State = redlock.CaseOther, redlock.State{Kind: redlock.Text, Value: r.Text, TTL: redlock.NoTTL}
	case r.Kind == keyspace.Int && r.Int > 0:
		out.Case = redlock.CaseOther
	}
	return &out
}
