package proxy

import (
	"errors"
	"slices"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register"
	"redlock-proxy/resp"
	"redlock-proxy/resp/commands"
	"redlock-proxy/resp/keyspace"
)

// What is no plain lock, as a hash or a counter, belongs to a group of keys, which a
// register keeps (see packages keyspace and register). A command runs there
//
//   - if only such keys serve it, or it makes what others will add to: at once;
//   - if the masters show something that is no string: as soon as they do.
//
// Where the register finds a plain lock instead, a quorum is asked, as for any other.

// registers is where groups are; *masters.Cluster implements it.
type registers interface {
	Register(db int) (*register.Register, error)
}

// grouped is a request that runs on the keys of its group.
type grouped struct {
	name   []byte
	ran    commands.Ran // what the attempt did that happened
	err    error
	result register.Result
	tries  int // how often the TTLs in it were begun anew
	waits  int // for the end of a lock
	// looks says that the group is a plain lock, which a quorum shows now.
	looks    bool
	observer groupObserver
	all      *groups // if there are several
}

const (
	errLockAndMore = "ERR redlock-proxy: the key is a lock stored as a string and cannot be modified in place; create counters with INCR, then EXPIRE"
	errNotPlain    = "WRONGTYPE the key holds a counter or collection, or did within the last minute; use another key for REDLOCK LOCK, FENCE and KEEP"
	errForeign     = "WRONGTYPE another program wrote this key directly to the masters; use dedicated masters for locks"
	errTooLate     = "NOQUORUM too slow: the write was applied, but its keys may expire early; check their TTL before relying on them"
)

// isGrouped reports whether a command that was parsed runs on the keys of a group.
func (s *session) isGrouped(lock *commands.Command, fault string) bool {
	return s.srv.groups != nil && (lock.NeedsKeys() || fault == "" && lock.Counts() && !mayBeLock(lock))
}

// mayBeLock reports whether a number is set where a plain lock may be, which the register does
// not see: the key has a hash tag. Then the masters are asked first.
func mayBeLock(lock *commands.Command) bool {
	_, fault := lock.Group()
	return fault == "" && len(lock.Swaps) == 1 && len(lock.Swaps[0].And) == 0 && commands.IsElsewhere(lock.Swaps[0].Key)
}

// startGrouped starts such a command.
func (s *session) startGrouped(req *request) {
	s.worked, s.Locked, req.cacheable = true, true, s.MayCache()
	group, fault := groupOf(&req.lock)
	if fault != "" {
		s.answer(req, resp.AppendError(req.reply, fault))
		return
	}
	q, err := s.quorumOf(req.lock.DB)
	if err != nil {
		s.answer(req, resp.AppendError(req.reply, "ERR "+err.Error()))
		return
	}
	req.q, req.group, req.keys = q, group, req.oneKey[:0]
	req.lock.MayLearn = true
	req.addKey(0, group.name)
	for _, key := range req.lock.Keys() {
		req.addKey(0, key)
	}
	req.unfinished.Store(1)
	if !s.follow(req) {
		s.engage(true)
		req.start()
		s.engage(false)
	}
}

// groupOf is what a command runs on.
func groupOf(lock *commands.Command) (g *grouped, fault string) {
	name, fault := lock.Group()
	if all := lock.Groups(); fault != "" && len(all) > 1 {
		return &grouped{name: all[0], all: &groups{fault: fault, found: make([]found, len(all)), names: all}}, ""
	}
	return &grouped{name: name}, fault
}

// regroup starts a request anew on the keys of its group.
func (s *session) regroup(req *request) {
	req.turn.leave(false) // only plain locks have lines, and numbers
	if _, asks, _ := req.lock.Fenced(req.outs); asks {
		req.reply = resp.AppendError(req.reply[:0], errNotPlain)
		s.completed(req)
		return
	}
	group, fault := groupOf(&req.lock)
	if fault != "" {
		req.reply = resp.AppendError(req.reply[:0], fault)
		s.completed(req)
		return
	}
	s.inOrder(req, func() {
		if req.leave() {
			req.group, req.ops, req.outs = group, nil, nil
			req.runGrouped()
		}
	})
}

// outlasts reports whether the reply comes so late that its keys could end before their TTL
// is over.
func (req *request) outlasts() bool {
	g := req.group
	return g != nil && g.result.Until != 0 && req.q.Now() > g.result.Until
}

// prolongs has TTLs begin anew for which the reply comes too late. Then the request is
// completed once more.
func (req *request) prolongs() bool {
	if !req.outlasts() {
		return false
	}
	g := req.group
	r, err := req.s.srv.groups.Register(req.lock.DB)
	switch g.tries++; {
	case err != nil || g.tries > mostTries:
		req.reply, g.result = resp.AppendError(req.reply[:0], errTooLate), register.Result{}
		return false
	case g.all != nil:
		req.unfinished.Store(1)
		req.runOnAll(r)
	default:
		r.Renew(&register.Op{Group: g.name, Done: func(result register.Result, err error) {
			if g.result = result; err != nil {
				req.reply = resp.AppendError(req.reply[:0], errTooLate)
			}
			req.s.completed(req)
		}}, g.result)
	}
	return true
}

// regroupEach asks the registers for those of several keys, independent of each other, of
// which the masters have shown no string; and for all that are watched.
func (req *request) regroupEach() { req.s.inOrder(req, req.askEach) }

func (req *request) askEach() {
	req.each = true
	for i := range req.outs {
		if !req.isElsewhere(i) {
			continue
		}
		req.unfinished.Add(1)
		req.askRegister(i, func(reply any, err error) {
			if seen, ok := reply.(commands.Watched); ok {
				req.watch.seen[i] = seen
			} else if out := outcomeOf(reply, err); out != nil {
				req.ops[i].Outcome = *out
			}
			req.finished()
		})
	}
	req.finished()
}

// askRegister runs the command on the ith of several keys, or looks at one that is watched.
func (req *request) askRegister(i int, done func(reply any, err error)) {
	key, name := req.ops[i].Swap.Key, req.lock.Name()
	if name == "mget" {
		name = "get"
	}
	req.startChange(req.lock.DB, keyspace.Group(key), func(keys *keyspace.Keys) any {
		if req.watch != nil {
			return watchedIn(req.q, keys, key)
		}
		return keys.Do([][]byte{[]byte(name), key}, time.Now())
	}, done)
}

// askBoth asks the register while the masters are asked for a lock that is to be deleted, if
// its group was changed a moment ago: Redisson deletes a note at the end of each release.
// Earlier commands of the connection may still turn out to go to the register.
func (req *request) askBoth() {
	if req.s.srv.groups == nil || len(req.ops) != 1 || req.watch != nil {
		return
	}
	swap := &req.ops[0].Swap
	if swap.Other.Effect != redlock.Delete || swap.HasToken || !commands.IsElsewhere(swap.Key) {
		return
	}
	if name := req.lock.Name(); name != "del" && name != "unlink" {
		return
	}
	if r, err := req.s.srv.groups.Register(req.lock.DB); err != nil || !r.IsAhead(keyspace.Group(swap.Key)) || !req.s.pipeline.isFirst(req) {
		return
	}
	req.unfinished.Add(1)
	req.askRegister(0, func(reply any, err error) {
		if req.both = outcomeOf(reply, err); req.both == nil {
			req.both = &redlock.Outcome{}
		}
		req.finished()
	})
}

// outcomeOf is what a quorum would have said of a string, nil if the masters have told what
// there is.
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

// runGrouped asks the register.
func (req *request) runGrouped() {
	g := req.group
	r, err := req.s.srv.groups.Register(req.lock.DB)
	if err != nil {
		g.err = err
		req.finished()
		return
	}
	if g.all != nil {
		req.runOnAll(r)
		return
	}
	op := keysOp(req.q, g.name, req.runOn, func(r register.Result, err error) {
		g.err, g.result = err, r
		g.observer.commit(req, req.lock.DB)
		switch reply := r.Reply.(type) {
		case commands.Ran:
			g.ran = reply
		case error:
			g.err = reply
		}
		req.finished()
	})
	op.ReadOnly = req.lock.OnlyLooks()
	r.Do(op)
}

// runOn runs the command on what the register holds.
func (req *request) runOn(keys *keyspace.Keys) any {
	return req.group.observer.run(req, req.lock.DB, keys, func(keys *keyspace.Keys) any { return req.lock.RunOn(keys, req.proto) })
}

// composeGrouped makes the reply, or asks a quorum for a plain lock.
func (req *request) composeGrouped() {
	g, s := req.group, req.s
	switch {
	case g.looks:
		s.scripts.run(func() {
			req.compareWithLock(&req.outs[0])
			s.completed(req)
		})
		return
	case errors.Is(g.err, errNotOneGroup):
		req.reply = resp.AppendError(req.reply[:0], g.all.fault)
	case errors.Is(g.err, register.ErrString) && g.all != nil:
		req.reply = resp.AppendError(req.reply[:0], errLockAndMore)
	case errors.Is(g.err, register.ErrString) && req.lock.NeedsKeys():
		g.looks = true
		s.again(req, &redlock.Swap{Key: g.name})
		return
	case errors.Is(g.err, register.ErrString) && len(req.lock.Swaps) == 1:
		req.group, req.each = nil, true // whatever the masters show now is the answer
		s.again(req, &req.lock.Swaps[0])
		return
	case errors.Is(g.err, register.ErrForeign):
		req.reply = resp.AppendError(req.reply[:0], errForeign)
	case g.err != nil:
		req.reply = resp.AppendError(req.reply[:0], "NOQUORUM "+g.err.Error())
	case req.awaitsEnd():
		return
	default:
		req.reply = append(req.reply[:0], g.ran.Reply...)
		for _, p := range g.ran.Published {
			s.srv.hub.bus.Publish(string(p.Channel), string(p.Payload), nil)
		}
		s.srv.waiting.pushed(req.lock.DB, g.ran.Pushed)
	}
	s.completed(req)
}

// compareWithLock runs the command on the plain lock that a quorum shows. It can look, but
// not change it.
func (req *request) compareWithLock(seen *redlock.Outcome) {
	if seen.Err != nil {
		req.reply = resp.AppendError(req.reply[:0], "NOQUORUM "+seen.Err.Error())
		return
	}
	keys := keyspace.New(req.group.name, nil)
	if seen.State.Kind == redlock.Text {
		keys = keyspace.NewString(req.group.name, seen.State.Value, seen.State.TTL)
	}
	ran := req.lock.RunOn(keys, req.proto)
	if req.reply = append(req.reply[:0], ran.Reply...); ran.Changed {
		req.reply = resp.AppendError(req.reply[:0], errLockAndMore)
	}
}

// isGroupedToo reports whether some of what the request asks for is not among the strings
// that masters hold.
func (req *request) isGroupedToo() bool {
	if req.s.srv.groups == nil || req.lapse != nil || req.each {
		return false
	}
	found := false
	for i := range req.outs {
		if req.outs[i].Err != nil {
			return false
		}
		found = found || req.isElsewhere(i)
	}
	return found
}

// mayBeElsewhere reports whether the register is asked if masters have none of the keys.
func (req *request) mayBeElsewhere(swap *redlock.Swap) bool {
	if req.s.srv.groups == nil || swap.Absent.Effect != redlock.Keep {
		return false
	}
	may := commands.IsElsewhere(swap.Key)
	for i := range swap.And {
		if swap.And[i].Absent.Effect != redlock.Keep {
			return false
		}
		may = may || commands.IsElsewhere(swap.And[i].Key)
	}
	return may
}

// isElsewhere reports whether a quorum has shown something that is no string, or nothing
// where a key is kept under its hash tag, if it is there. What may take a plain lock is
// up to the masters.
func (req *request) isElsewhere(i int) bool {
	out, swap := &req.outs[i], &req.ops[i].Swap
	if out.Case == redlock.CaseAbsent && req.mayBeElsewhere(swap) {
		_, fault := req.lock.Group()
		return fault == "" || len(req.ops) > 1
	}
	return out.State.Kind == redlock.WrongType || slices.ContainsFunc(out.Parts, func(s redlock.State) bool { return s.Kind == redlock.WrongType })
}
