package resync

import (
	"context"
	"sync"
	"testing"

	"redlock-proxy/internal/stage"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/internal/timing"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/mastertest"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/redlock/masters/internal/task"
	"redlock-proxy/redlock/membership"
)

const (
	quorum = "redlock"
	record = "by which the target has no vote"
	marker = "redlock-proxy:{redlock}:restoring:1"
)

// master is a real server in record format 4 whose reads always count.
type master struct {
	replica.RedisWriter
	t      *testing.T
	server *realredis.Server
	client mastertest.Client
}

func startMasters(t *testing.T) (all []*master) {
	for range 3 {
		server := realredis.Run(t)
		client := mastertest.ClientOf(t, server)
		all = append(all, &master{replica.RedisWriter{Client: client, Quorum: quorum, Clock: redlock.SystemClock()}, t, server, client})
	}
	return all
}

func (m *master) scanner() replica.Scanner { return mastertest.Scanner(m.t, m.server, quorum) }

func (m *master) Open(context.Context) (replica.Scanner, error) { return m.scanner(), nil }

func (m *master) Name() string       { return m.server.Addr }
func (m *master) IO() replica.IO     { return m }
func (m *master) Vouch() error       { return nil }
func (m *master) ReadHorizon() error { return nil }
func (m *master) HasFormat4() bool   { return true }
func (m *master) Steady() bool       { return true }
func (m *master) Need() int          { return 2 }

// unobserved is an [Observer] that never ends an attempt.
type unobserved struct{}

func (unobserved) Add(int) int64                 { return 0 }
func (unobserved) Scanned(context.Context) error { return nil }
func (unobserved) Differ([]string)               {}

func jobFor(to *master, sources []*master) Job {
	mastertest.Do(to.t, to.client, "MSET", membership.RecordKey(quorum), record, marker, "0")
	j := Job{
		Record: func() string { return record }, Marker: marker,
		To: to, Meter: unobserved{}, Tasks: task.Goroutines{Running: new(sync.WaitGroup)}, Clock: to.Clock,
		Times: timing.For(0), Stage: func() stage.Stage { return stage.Unified },
	}
	for _, m := range sources {
		j.Sources = append(j.Sources, m)
	}
	return j
}

// describe spells what a master holds at a key.
func describe(t *testing.T, r replica.Reader, key string) (text string) {
	t.Helper()
	if err := r.Copies([]string{key}, replica.WholeValue, func(batch []replica.Copy) { text = mastertest.DescribeCopy(&batch[0]) }); err != nil {
		t.Fatal(err)
	}
	return text
}
