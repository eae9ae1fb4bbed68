package proxy

import (
	"testing"

	"redlock-proxy/redlock/membership"
)

func TestWaitCountsTheQuorum(t *testing.T) {
	_, addr := serveLocks(t, Config{Locks: openMasters(t), OpTimeout: opTimeout})
	dial(t, addr).exchange("SET a t NX EX 600", "+OK", "WAIT 1 0", ":1", "WAIT 2 0", ":1", "WAIT 0 0", ":0", "WAIT -1 0", ":0", "WAIT 1 -1", "-ERR")
}

func TestWaitCountsNoEmbeddedMaster(t *testing.T) {
	_, addr := serveLocks(t, Config{Locks: openMasters(t), OpTimeout: opTimeout, EmbeddedMasters: 3})
	dial(t, addr).exchange("SET a t NX EX 600", "+OK", "WAIT 1 0", ":0")
}

// The backend has no replica, so only the masters can confirm anything.
func TestWaitCountsTheQuorumOnlyForLocksOnTheMasters(t *testing.T) {
	s := newCarrySite(t)
	s.exchange("SET lock:old t NX EX 600", "+OK", "WAIT 1 1", ":0")
	s.begin(membership.ToMasters)
	dial(t, s.addr).exchange("SET lock:new t NX EX 600", "+OK", "WAIT 1 1", ":1", "GET data", "$-1", "WAIT 1 1", ":1")
	dial(t, s.addr).exchange(extending+" lock:old t 600000", ":1", "WAIT 1 1", ":1") // the key has been carried
	s.exchange("DEL lock:old", ":1")
	s.begin(4 + membership.OnMasters)
	for _, exchange := range [][]string{
		{"GET data", "$-1", "WAIT 1 1", ":0"},
		{"SET lock:a t NX EX 600", "+OK", "GET data", "$-1", "WAIT 1 1", ":1", "WAIT 1 1", ":1"},
		{extending + " lock:a t 600000", ":1", "WAIT 1 1", ":1"},
		{"MULTI", "+OK", "EXPIRE lock:a 600", "+QUEUED", "EXEC", "*1 :1", "WAIT 1 1", ":1"},
		{"MULTI", "+OK", "EXPIRE lock:a 600", "+QUEUED", "WAIT 1 1", "-ERR", "EXEC", "-EXECABORT"},
		{"SET data 1", "+OK", "EXPIRE lock:a 600", ":1", "WAIT 1 1", ":0"},
		{"EXPIRE lock:a 600", ":1", "SET data 1", "+OK", "WAIT 1 1", ":0"},
		{"DEL data lock:a", ":2", "WAIT 1 1", ":0"},
	} {
		dial(t, s.addr).exchange(exchange...)
	}
	carried := dial(t, s.addr)
	carried.exchange("SET lock:b t NX EX 600", "+OK")
	s.carryTo(membership.OnData)
	s.exchange("GET lock:b", "$1 t")
	carried.exchange("WAIT 1 1", ":0")
}

func TestWaitOnAClosingConnectionConfirmsNoUnknownOutcome(t *testing.T) {
	q := newFakeQuorum()
	s, addr := serve(t, Config{Locks: openMasters(t)}, q)
	c := dial(t, addr)
	c.exchange("WAIT 1 0", ":1")
	c.send("DELEX a IFEQ 1", "WAIT 1 0")
	q.take(1)
	eventually(t, "the commands are committed", func() bool { return s.list()[0].pipeline.State().Pending == 2 })
	s.list()[0].pipeline.Kill()
	c.want(closingError, ":0")
	c.wantEnd()
	q.await(t, 0, 1)
}
