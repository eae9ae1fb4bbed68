package register

import (
	"slices"
	"testing"
	"time"

	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/membership"
	"redlock-proxy/redlock/register/acceptor"
)

// unfinished is a write whose first attempt has reached only master 0.
type unfinished struct {
	*sim
	ballot  acceptor.Ballot // of that attempt
	runs    int
	results []error
}

func (s *sim) leaveAttempt() *unfinished {
	u := &unfinished{sim: s}
	s.registers[0].Do(&Op{Group: []byte("key"), Done: func(_ Result, err error) { u.results = append(u.results, err) }, Run: func(value []byte, age time.Duration) Result {
		if u.runs++; u.runs == 1 {
			s.promiseRival(time.Second)
		}
		return appendX(value, age)
	}})
	s.runUntil(func() bool { r := s.masters[0].records["key"]; return r != nil && r.Value != nil })
	u.ballot = s.masters[0].records["key"].Accepted
	return u
}

// after returns a rival's ballot that is some seconds above the attempt's.
func (u *unfinished) after(seconds int64) acceptor.Ballot {
	return acceptor.Ballot{Time: u.ballot.Time + seconds*1e6, Proxy: 1}
}

// show gives some masters a value with these changes, the first of which is its ballot.
func (u *unfinished) show(masters []*master, changes ...acceptor.Ballot) {
	h := header{changes: changes}
	for _, m := range masters {
		r := m.records["key"]
		r.Accepted, r.Value = changes[0], h.store([]byte("other"))
	}
}

// refuse lets a rival keep the group for a while.
func (u *unfinished) refuse(d time.Duration) {
	for _, m := range u.masters {
		r := m.records["key"]
		r.Promised, r.Held = u.after(60), (m.wall + u.now + d).Microseconds()
	}
	u.run(u.now + d)
}

func (u *unfinished) silence(d time.Duration) {
	for _, m := range u.masters {
		m.cutOff = u.now + d
	}
	u.run(u.now + d)
}

// Rivals refuse the turn's Prepares until its attempt is too old for the value to name it.
func TestRefusedPreparesDecideAnAttempt(t *testing.T) {
	const fails, moment = 0, 100 * time.Millisecond
	completed := func(u *unfinished) { u.show(u.masters, u.after(1), u.ballot) }
	overwritten := func(u *unfinished) { u.show(u.masters, u.after(1)) }
	for name, tt := range map[string]struct {
		meanwhile func(u *unfinished)
		off       rules.Off
		runs      int
	}{
		"completed":                    {meanwhile: completed, runs: 1},
		"overwritten":                  {meanwhile: overwritten, runs: 2},
		"completed without the rule":   {meanwhile: completed, off: rules.Off{Outcome: true}, runs: fails},
		"overwritten without the rule": {meanwhile: overwritten, off: rules.Off{Outcome: true}, runs: fails},
		"nothing is heard":             {meanwhile: func(u *unfinished) { u.silence(moment); u.pushOut() }, runs: fails},
		"only a minority has it":       {meanwhile: func(*unfinished) {}, runs: fails},
		"the chosen value is older":    {meanwhile: func(u *unfinished) { u.show(u.masters[1:], u.after(-1)) }, runs: fails},
		"two ballots lack it": {meanwhile: func(u *unfinished) {
			u.show(u.masters[1:2], u.after(1))
			u.show(u.masters[2:], u.after(2))
		}, runs: fails},
		"two ballots contain it": {meanwhile: func(u *unfinished) {
			u.show(u.masters[1:2], u.after(2), u.ballot)
			u.show(u.masters[2:], u.after(1))
		}, runs: fails},
		"one of its two masters does not vote": {meanwhile: func(u *unfinished) {
			u.masters[1].abstains = true
			u.show(u.masters[:2], u.ballot)
		}, runs: fails},
		"the members change during the round": {meanwhile: func(u *unfinished) {
			turn, q := u.registers[0].turns[0], u.registers[0].quorum
			u.runUntil(func() bool { return turn.last.step.Kind == acceptor.Prepare })
			completed(u)
			q.SetVoters(&membership.Voters{Masters: []int{0, 1, membership.Nobody}, Names: q.Voters().Names, Set: "next"})
			u.runUntil(func() bool { return turn.last.pending == 0 })
			u.pushOut()
		}, runs: fails},
		"the record may have expired": {meanwhile: func(u *unfinished) {
			u.silence(3 * time.Second)
			u.registers[0].turns[0].tried[0].unchosen -= 3 * time.Second // a longer silence would end the turn
			overwritten(u)
		}, runs: fails},
		"overwritten long before": {meanwhile: func(u *unfinished) {
			overwritten(u)
			u.refuse(moment)
			u.pushOut()
			u.refuse(8 * time.Second)
		}, runs: 2},
	} {
		t.Run(name, func(t *testing.T) {
			u := newRivals(tt.off).leaveAttempt()
			tt.meanwhile(u)
			u.refuse(moment)
			u.pushOut()
			u.run(u.now + time.Second)
			if len(u.results) != 1 || (u.results[0] != nil) != (tt.runs == fails) || u.runs != max(tt.runs, 1) {
				t.Errorf("got %v after %d runs, want %d runs (0: an error after one)", u.results, u.runs, tt.runs)
			}
		})
	}
}

// pushOut gives all masters a value that names only later changes.
func (u *unfinished) pushOut() {
	u.show(u.masters, slices.Repeat([]acceptor.Ballot{u.after(30)}, maxChanges)...)
}
