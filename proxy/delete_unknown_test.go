package proxy

import (
	"errors"
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters"
)

// stalledDeletes hands each operation over as a retried delete whose effect is unknown.
type stalledDeletes struct{ quorum }

func (q stalledDeletes) Start(op *redlock.Op, deadline time.Duration) {
	done := op.Done
	op.Done = func(op *redlock.Op) {
		op.Outcome = redlock.Outcome{Case: redlock.CaseWrong, Handover: &redlock.Handover{
			Deleted: []redlock.Grant{{Key: op.Swap.Key, Token: []byte("v"), ID: 64}},
			Named:   true, Unadopted: redlock.Outcome{Err: errors.New("stalled")},
		}}
		done(op)
	}
	q.quorum.Start(op, deadline)
}

func TestDeleteOfSeveralKeysReportsAnUnknownOutcome(t *testing.T) {
	cluster, err := masters.Open(masters.Config{Embedded: 3})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	_, addr := serveOn(t, newServer(Config{Locks: cluster}, func(db int) (quorum, error) {
		q, err := cluster.DB(db)
		return stalledDeletes{q}, err
	}))
	c := dial(t, addr)
	c.send("DEL a b")
	c.want("-NOQUORUM stalled")
}
