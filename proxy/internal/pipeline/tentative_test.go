package pipeline

import (
	"slices"
	"testing"
)

// registerJob is a job in the register that never finishes.
type registerJob struct{ idleJob }

func (registerJob) InRegister() bool { return true }
func (registerJob) Ops() int         { return 0 }
func (registerJob) Order(int)        {}
func (registerJob) Defer()           {}

// submitOn submits a job that has its own key, and the key "common" as a tentative or definite one.
func submitOn(p *Pipeline, own string, tentative bool) *Slot {
	s := p.Append(0, 2)
	if s.AddKey(0, 0, []byte(own)); tentative {
		s.AddTentativeKey(0, []byte("common"))
	} else {
		s.AddKey(0, 0, []byte("common"))
	}
	s.Submit(registerJob{}, true)
	return s
}

func TestRestartWaitsForJobsThatAFollowerHasOvertaken(t *testing.T) {
	p := newPipeline()
	first, follower, last := submitOn(p, "a", true), submitOn(p, "b", true), submitOn(p, "c", true)
	first.Executed([]*Slot{follower})
	follower.ready = true
	if !last.deferRestart(func() {}, true) {
		t.Error("the job was restarted before the first one had completed")
	}
}

// A job that has started on a key keeps an earlier one from being repeated.
func TestJobThatRunsAheadHasNotStartedOnItsKey(t *testing.T) {
	p := newPipeline()
	first := submitOn(p, "common", false)
	waiting, ahead := submitOn(p, "a", true), submitOn(p, "b", true)
	if waiting.blockers == 0 || ahead.blockers > 0 {
		t.Errorf("the jobs wait for %d and %d others, want only the first to wait", waiting.blockers, ahead.blockers)
	}
	if got := first.laterOnKey(); !slices.Equal(got, []*Slot{waiting}) {
		t.Errorf("got %d later jobs, want only the waiting one", len(got))
	}
}

// votingJob is a job with one Redlock operation.
type votingJob struct {
	registerJob
	followed bool
}

func (*votingJob) Ops() int     { return 1 }
func (j *votingJob) Follow(int) { j.followed = true }

// The first job may have acquired the common key. If that grant is late, it must not be sent again.
func TestRestartInOrderFollowsACompletedJob(t *testing.T) {
	p, job := newPipeline(), new(votingJob)
	first, ahead := submitOn(p, "a", true), submitOn(p, "b", true)
	first.job, first.ready = job, true
	if deferred := ahead.deferRestart(func() {}, true); deferred || !job.followed {
		t.Errorf("got deferred %v, followed %v; want false, true", deferred, job.followed)
	}
}
