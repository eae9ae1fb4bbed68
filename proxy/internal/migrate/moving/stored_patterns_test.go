package moving

import (
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/proxy/internal/migrate/carry"
	"redlock-proxy/redlock/membership"
)

// counting are masters that show a counter beside their phase.
type counting struct {
	PatternStore
	masters  *saying
	revision uint64
}

func (c *counting) Placement() (membership.Placement, time.Duration, bool) {
	phase, at, known := c.masters.Phase()
	return membership.Placement{Phase: phase, Revision: c.revision}, at, known
}

func TestLeaseIsExtendedOnlyForAnApprovedCounter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &counting{masters: &saying{begun: time.Now().Add(-time.Hour)}}
		m := New(store.masters, nil)
		r := &Registry{moves: m, store: store, wake: make(chan struct{}, 1)}
		m.registry.Store(r)
		if m.Present() != nil || !m.AwaitsPatterns() {
			t.Fatal("a term begins before the entry has been read")
		}
		r.approve(membership.Placement{})
		<-r.wake
		term := m.Present()
		if time.Sleep(time.Minute); m.IsOver(term) {
			t.Fatal("the lease of an approved counter ends")
		}

		store.revision++
		if time.Sleep(lease); !m.IsOver(term) || len(r.wake) == 0 {
			t.Error("the lease outlasts the counter, or the entry is not read again")
		}
		if r.approve(membership.Placement{Revision: 1}); m.IsOver(term) {
			t.Error("the term does not go on after the approval")
		}
	})
}

func TestWaitForTheApprovalIsPartOfAMovesPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		way := carry.Toward(membership.OnMasters, 0)
		store := &counting{masters: &saying{begun: time.Now().Add(-time.Hour), phase: way}}
		m := New(store.masters, nil)
		r := &Registry{moves: m, store: store, wake: make(chan struct{}, 1)}
		m.registry.Store(r)
		m.Present()
		time.Sleep(settles - time.Millisecond)
		if r.approve(membership.Placement{Phase: way}); m.Serves(m.Present()) {
			t.Error("locks are served before the other proxies' leases have ended")
		}
		if time.Sleep(time.Millisecond); !m.Serves(m.Present()) {
			t.Error("the pause begins anew with the approval")
		}
	})
}

func TestRunningProxyGoesOnOnlyByAnEntryThatAdmitsIt(t *testing.T) {
	old, added := membership.StringSet{"a"}, membership.StringSet{"a", "b"}
	active, pending := data.Routing{LockKeys: added}, data.Routing{LockKeys: added, Previous: old}
	for name, c := range map[string]struct {
		own   data.Routing
		entry membership.Patterns
		stops bool
	}{
		"unchanged":                        {active, membership.Patterns{Serial: 2, Lock: added}, false},
		"still pending":                    {pending, membership.Patterns{Serial: 2, Lock: old}, false},
		"added by another proxy":           {pending, membership.Patterns{Serial: 3, Lock: added}, false},
		"a pattern that it lacks":          {data.Routing{LockKeys: old}, membership.Patterns{Serial: 3, Lock: added}, true},
		"a removed pattern":                {active, membership.Patterns{Serial: 4, Lock: old}.Clear(old, "cache"), true},
		"other data keys":                  {active, membership.Patterns{Serial: 4, Lock: added, Data: old}.Clear(added, "cache"), true},
		"closed":                           {active, membership.Patterns{Serial: 2, Lock: added, Closed: true}, true},
		"removed and added again":          {active, membership.Patterns{Serial: 5, Lock: added}.Clear(old, "cache"), true},
		"removed, added again and cleared": {active, membership.Patterns{Serial: 5, Lock: added}.Clear(added, "cache"), false},
	} {
		if err := (&Registry{serial: 2}).checkRunning(c.entry, c.own, membership.OnMasters); isConflict(err) != c.stops {
			t.Errorf("%s: got %v, want a conflict: %v", name, err, c.stops)
		}
	}
}
