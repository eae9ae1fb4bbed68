package membership

import (
	"regexp"
	"testing"
)

// strip turns records into those that release 0.1.0 stored.
func strip(views []View) {
	unknown := regexp.MustCompile(`"format":\d+,|,"(databases|phase)":\d+`)
	for i := range views {
		views[i].Record = unknown.ReplaceAll(views[i].Record, nil)
	}
}

// recordsWith returns healthy masters whose records list database 0 and have a phase.
func recordsWith(t *testing.T, phase Phase) []View {
	views := healthy()
	for i := range views {
		r := reported(t, views[i].Record)
		r.Databases, r.Phase = 1, phase
		views[i].Record = r.at(i)
	}
	return views
}

func TestRecordsWithoutAFormatVoteAndGetOne(t *testing.T) {
	for stripped := 1; stripped <= 3; stripped++ {
		views := recordsWith(t, 0)
		strip(views[:stripped])
		plan := threeMasters.Evaluate(views, nil)
		for i, s := range plan.Statuses[:stripped] {
			if s.Write == nil || reported(t, s.Write).Format != 1 {
				t.Errorf("%d stripped: master %d gets %q, want a record of format 1", stripped, i, s.Write)
			}
		}
		if plan.Votes() != 3 {
			t.Errorf("%d stripped: got %d votes, want 3", stripped, plan.Votes())
		}
	}
}

func TestOneStrippedRecordInvalidatesTheDatabaseList(t *testing.T) {
	for i := range 3 {
		views := recordsWith(t, 0)
		strip(views[i : i+1])
		if plan := threeMasters.Evaluate(views, nil); plan.Set.Databases != 0 || plan.Free != 0 {
			t.Errorf("master %d stripped: got list %b and unused %b, want neither", i, plan.Set.Databases, plan.Free)
		}
	}
}

func TestStrippedPhaseIsRestored(t *testing.T) {
	for stripped := 1; stripped <= 3; stripped++ {
		views, config := recordsWith(t, OnData), threeMasters
		config.Seen, config.Last = true, config.Evaluate(views, nil).Set
		strip(views[:stripped])
		obey(t, config, views, config.Evaluate(views, nil))
		for i := range views {
			if got := reported(t, views[i].Record).Phase; got != OnData {
				t.Errorf("%d stripped: master %d has phase %d, want %d", stripped, i, got, OnData)
			}
		}
	}
}

func TestPhaseOfAnotherQuorumIsNotRestored(t *testing.T) {
	config := threeMasters
	config.Seen, config.Last = true, &Record{ID: "other", Phase: OnData}
	if got := config.Evaluate(healthy(), nil).Set.Phase; got != 0 {
		t.Errorf("got phase %d, want 0", got)
	}
}
