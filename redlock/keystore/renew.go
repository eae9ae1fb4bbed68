package keystore

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/register"
)

// A reply promises its TTLs from the moment it is delivered. If it is late, they are set again,
// key by key and with a larger allowance. If a key would expire before that write, the register
// restarts the age of the whole value instead. That is not possible once another proxy has written
// the group, because that write stored only the time left.

// Late reports whether a result's keys could expire before the TTL that its reply promises.
func (r *Result) Late(now time.Duration) bool {
	return slices.ContainsFunc(r.writes, func(w written) bool { return now > w.Until })
}

// NearExpiry reports whether a result is late by half of its shortest TTL. A renewal could then
// revive keys that other clients have seen expire.
func (r *Result) NearExpiry(now time.Duration) bool {
	return slices.ContainsFunc(r.writes, func(w written) bool { return (now - w.Until).Milliseconds() > r.ttl/2 })
}

// deliver calls done with a task's result, after renewing it if the register could not.
func (s *Store) deliver(t *Task, done func(Result, error)) func(Result, error) {
	return func(r Result, err error) {
		switch s.noteFrozen(t, &r, err); {
		case !slices.ContainsFunc(r.writes, func(w written) bool { return w.Overtaken }):
			done(r, err)
		case s.overdue(t):
			done(Result{}, ErrTooLate)
		default:
			s.renew(r, s.deliver(t, done))
		}
	}
}

// maxRenewals is how often the TTLs of a late reply are restarted.
const maxRenewals = 8

// Renewable reports whether a late result may be renewed once more. If not, the reply is [ErrTooLate].
func (r *Result) Renewable() bool { return r.renewals < maxRenewals }

// Renew restarts the TTLs of a late result. The new result may be late again.
func (s *Store) Renew(late Result, done func(Result, error)) {
	late.renewals++
	s.renew(late, done)
}

func (s *Store) renew(late Result, done func(Result, error)) {
	before := late.writes
	for _, w := range before {
		late.wanted = max(late.wanted, w.NextValidity(s.now()))
	}
	late.writes = make([]written, len(before))
	errs := make([]error, len(before))
	s.each(len(before), func(i int, next func()) {
		s.renewGroup(&late, before[i], func(r register.Result, err error) {
			late.writes[i], errs[i] = written{before[i].group, r}, err
			next()
		})
	}, func() {
		if cmp.Or(errs...) != nil {
			done(Result{}, ErrTooLate)
			return
		}
		late.writes = slices.DeleteFunc(late.writes, func(w written) bool { return !w.Write || redlock.IsForever(w.TTL) })
		done(late, nil)
	})
}

func (s *Store) renewGroup(late *Result, w written, done func(register.Result, error)) {
	if w.Overtaken || (s.now()-w.Until+w.NextValidity(s.now())/2).Milliseconds() < late.ttl {
		s.setTTLsAgain(late, w, done)
		return
	}
	s.r.Renew(&register.Op{Group: w.group, Done: func(r register.Result, err error) {
		if failure := new(redlock.NoQuorumError); errors.As(err, &failure) && failure.TooSlow > 0 {
			s.setTTLsAgain(late, w, done)
		} else {
			done(r, err)
		}
	}}, w.Result)
}

// setTTLsAgain repeats the TTLs that a result set in one group. It fails if a key may have
// expired meanwhile, because another client may then hold it.
func (s *Store) setTTLsAgain(late *Result, w written, done func(register.Result, error)) {
	op, ttls := &register.Op{Group: w.group}, []int64(nil)
	for _, a := range late.Accessed {
		if a.given >= late.ttl && bytes.Equal(keyspace.Group(a.Key), w.group) {
			op.Keys, ttls = append(op.Keys, a.Key), append(ttls, a.given)
		}
	}
	s.submit(op, func(g *group) register.Result {
		switch needs := g.lacking(op.Keys); {
		case (s.now() - w.Until).Milliseconds() >= late.ttl:
			return unchanged(ErrTooLate)
		case len(needs) > 0:
			return register.Result{Needs: needs}
		case g.meta.Intent != nil:
			return g.blocked()
		}
		return g.restart(op.Keys, ttls, g.renewalAllowance(late.ttl, max(late.wanted, w.NextValidity(s.now()))))
	}, func(r register.Result, err error) {
		if in, reserved := r.Reply.(*intent); reserved {
			s.await(string(w.group), in, func() { s.setTTLsAgain(late, w, done) })
		} else {
			done(r, err)
		}
	})
}

// restart is a step that gives each key at least its TTL and an allowance from now. It skips a key
// that a later command has deleted, made persistent or given a shorter TTL. It fails if a client may
// have seen another key expire.
func (g *group) restart(keys [][]byte, ttls []int64, allowance int64) register.Result {
	for i, key := range keys {
		if ttl, _ := g.Keys.Lifetime(key); ttl >= ttls[i] && g.mayHaveShownExpired(key) {
			return unchanged(ErrTooLate)
		}
	}
	r := register.Result{TTL: redlock.Forever, Allowance: allowance, Reply: padded{}}
	for i, key := range keys {
		ttl, left := g.Keys.Lifetime(key)
		if ttl < ttls[i] {
			continue
		}
		if least := ttls[i] + allowance; left < least+(g.s.times.MaxSlack()+g.view.Transit).Milliseconds() {
			g.Keys.Do(commandFor(key, &redlock.Leaf{Effect: redlock.Expire, TTL: max(ttl, least)}), time.UnixMilli(0))
			g.freeze(key)
		}
		r.Write, r.TTL = true, min(r.TTL, ttls[i])
	}
	return r
}
