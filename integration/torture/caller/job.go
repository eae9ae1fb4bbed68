//go:build linux

package caller

import (
	"cmp"
	"fmt"
	"sync"
	"time"

	"redlock-proxy/integration/torture/ledger"
)

// job is one run of a paced workload on a key of its own.
type job struct {
	*caller
	load *Paced
	key  string
	home int           // the proxy of the first client
	ttl  time.Duration // of its locks, if that is not lease
}

// pipeline is commands that are sent in one write.
type pipeline [][]string

// call sends one command and waits for its reply.
func (j *job) call(proxy int, args ...string) ledger.Op {
	c := j.load.get(proxy)
	defer j.load.put(c)
	return j.begin(c, pipeline{args})()[0]
}

// callAtOnce sends each pipeline through another proxy, beginning with the job's own.
func (j *job) callAtOnce(pipelines ...pipeline) [][]ledger.Op {
	conns := make([]*pooled, len(pipelines))
	for i := range conns {
		conns[i] = j.load.get(j.home + i)
		defer j.load.put(conns[i])
	}
	ops := make([][]ledger.Op, len(pipelines))
	var readers sync.WaitGroup
	for i, c := range conns {
		wait := j.begin(c, pipelines[i])
		readers.Go(func() { ops[i] = wait() })
	}
	readers.Wait()
	return ops
}

// begin sends a pipeline. wait reads and records its replies.
func (j *job) begin(c *pooled, commands pipeline) (wait func() []ledger.Op) {
	sent := j.crew.Ledger.Now()
	c.send(commands)
	return func() (ops []ledger.Op) {
		for _, args := range commands {
			op := ledger.Op{Client: j.name, Proxy: c.to.proxy, Command: brief(args), Sent: sent, Reply: c.receive()}
			op.Arrived = j.crew.Ledger.Now()
			j.record(op)
			ops = append(ops, op)
		}
		return ops
	}
}

func (j *job) record(op ledger.Op) {
	j.crew.Ledger.Note(j.key, op)
	j.load.count(op)
	if op.Failed() {
		j.find(ledger.Error, op, "the command fails")
	}
	if took := op.Arrived - op.Sent; took > cmp.Or(j.ttl, lease)/2 {
		j.find(ledger.Slow, op, fmt.Sprint("the reply takes ", took))
	}
}

func (j *job) find(kind ledger.Kind, op ledger.Op, what string) {
	j.crew.Ledger.Find(kind, j.key, op, what)
}

func pick[T any](j *job, choices ...T) T { return choices[j.rand.IntN(len(choices))] }
