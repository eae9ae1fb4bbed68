package exec

import (
	"errors"
	"slices"

	"redlock-proxy/internal/fault"
	"redlock-proxy/internal/keystore"
	"redlock-proxy/internal/stage"
	"redlock-proxy/redlock"
	"redlock-proxy/resp/commands"
	"redlock-proxy/resp/keyspace"
)

// This file has what only record format 3 needs. There Redlock overwrites values itself, the
// register cannot adopt a string lock, and a tagged key in the register leaves no trace under
// its own name.

var (
	errLockAndMore = fault.New(fault.Unsupported, "ERR redlock-proxy: the key is a lock stored as a string and cannot be modified in place; run REDLOCK UPGRADE, or create counters with INCR, then EXPIRE")
	errInRegister  = fault.Invalid("WRONGTYPE the key holds a counter or collection, or did within the last minute; use another key for REDLOCK LOCK, FENCE and KEEP")
)

// missedRegister reports whether operation i found a group's record, or found nothing at a key
// that may be stored under its hash tag.
func (j *job) missedRegister(i int) bool {
	out := &j.outs[i]
	switch {
	case j.stage == stage.Unified:
		return false // Redlock hands such an operation over
	case j.state != voting:
		return false
	case j.routed, j.stored != nil:
		return false // the register has already been consulted
	case out.Case == redlock.CaseAbsent && j.mayBeInGroup(&j.ops[i].Swap):
		_, errText := j.cmd.Group()
		return errText == "" || len(j.ops) > 1
	}
	return out.State.Kind == redlock.WrongType || slices.ContainsFunc(out.Parts, func(s redlock.State) bool { return s.Kind == redlock.WrongType })
}

// mayBeInGroup reports whether a swap creates no lock, and has a tagged key that may be in the
// register without being frozen.
func (j *job) mayBeInGroup(swap *redlock.Swap) (tagged bool) {
	for k := 0; k < swap.Keys() && j.stage != stage.Unified; k++ {
		p := swap.Part(k)
		if p.Absent.Effect != redlock.Keep {
			return false
		}
		tagged = tagged || commands.IsElsewhere(p.Key)
	}
	return tagged
}

// metLock continues a proposal that found a string lock.
func (j *job) metLock() {
	group, errText := j.cmd.Group()
	switch {
	case errText == "" && !j.cmd.NeedsKeys() && len(j.cmd.Swaps) == 1:
		j.group, j.routed = nil, true
		j.run(voting, &j.cmd.Swaps[0])
	case errText != "", errors.Is(j.stored.err, keystore.ErrTaggedLock):
		j.slot.Fail(errLockAndMore)
	default:
		j.run(inspecting, &redlock.Swap{Key: group, Timed: true})
	}
}

// inspected runs the command on the string lock that the quorum read. It may not change it.
func (j *job) inspected() {
	seen, name := &j.outs[0], j.ops[0].Swap.Key
	if seen.Err != nil {
		j.slot.Fail(fault.Undecided(seen.Err))
		return
	}
	keys := keyspace.New(name, nil)
	if seen.State.Kind == redlock.Text {
		keys = keyspace.NewString(name, seen.State.Value, seen.State.TTL)
	}
	ran := j.engine.runOutside(&j.cmd, keys, j.slot.Proto)
	if ran.Changed {
		j.slot.Fail(errLockAndMore)
		return
	}
	j.slot.SetReply(append(j.slot.Reply[:0], ran.Reply...), ran.Cause, ran.QueuedErrors)
	j.slot.Complete()
}
