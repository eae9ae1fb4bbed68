package proxy

import (
	"runtime"
	"testing"
	"testing/synctest"
	"weak"

	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/keystore"
)

// The register keeps a finished turn until its next tick, and until every master has answered. No
// limit counts the replies of its commands by then. Virtual time stands still, so there is no tick.
func TestFinishedTurnKeepsNoReply(t *testing.T) {
	countRounds(t, func(c roundCounter) {
		c.a.say("HSET k f v", ":1")
		var reply weak.Pointer[[64]byte]
		task := &keystore.Task{Keys: [][]byte{[]byte("k")}, ReadOnly: true, Run: func(*keyspace.Keys) any { return new([64]byte) }}
		kept := new(keystore.Result) // as a job keeps its result
		task.Done = func(r keystore.Result, err error) {
			if *kept = r; err != nil {
				t.Error(err)
				return
			}
			reply = weak.Make(r.Reply.(*[64]byte))
		}
		keystore.New(c.r.Quorum(), c.r).Do(task)
		synctest.Wait()
		if reply == (weak.Pointer[[64]byte]{}) {
			t.Fatal("the task has not finished")
		}
		runtime.GC()
		if reply.Value() != nil {
			t.Error("the reply is still in memory")
		}
	})
}
