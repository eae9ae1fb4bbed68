package proxy

import (
	"log/slog"
	"testing"
	"time"

	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/keystore"
	"redlock-proxy/redlock/masters"
	"redlock-proxy/redlock/membership"
	"redlock-proxy/redlock/register"
)

// heldAcquire is a client whose acquire of consensus keys waits in the register.
type heldAcquire struct {
	*testConn
	s       *Server
	r       *register.Register
	begin   func(membership.Phase)
	release func() // lets the acquire continue
}

// holdAcquire sends an acquire of lock:a, and returns once it waits.
func holdAcquire(t *testing.T, acquire string) *heldAcquire {
	locks, err := masters.Open(masters.Config{Embedded: 3, ConsensusKeys: []string{"*"}, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(locks.Close)
	h := new(heldAcquire)
	var addr string
	h.s, addr, h.begin = runPlaced(t, func(c *Config) { c.Locks, c.OpTimeout = locks, 0 })
	if h.r, err = locks.Register(0); err != nil {
		t.Fatal(err)
	}
	h.testConn = dial(t, addr)
	h.send("EXISTS lock:a")
	h.want(":0")
	h.release = holdGroup(t, locks, "lock:a")
	before := h.r.Stats.Operations.Load()
	h.send(acquire)
	eventually(t, "the acquire waits", func() bool { return h.r.Stats.Operations.Load() > before })
	return h
}

// holdGroup makes the commands on a group wait in the register, until resume is called.
func holdGroup(t *testing.T, locks *masters.Cluster, group string) (resume func()) {
	r, err := locks.Register(0)
	if err != nil {
		t.Fatal(err)
	}
	resumed := make(chan struct{})
	wait := func([]byte, time.Duration) register.Result { <-resumed; return register.Result{} }
	r.Do(&register.Op{Group: []byte(group), ReadOnly: true, Run: wait, Done: func(register.Result, error) {}})
	return func() { close(resumed) }
}

// isFree reads a key on the masters, wherever locks are served. It waits behind the acquire.
func (h *heldAcquire) isFree(key string) bool {
	free := make(chan bool, 1)
	keystore.New(h.r.Quorum(), h.r).Do(&keystore.Task{
		Keys: [][]byte{[]byte(key)}, ReadOnly: true,
		Run:  func(keys *keyspace.Keys) any { return keys.LifeOf([]byte(key)) == 0 },
		Done: func(r keystore.Result, err error) { free <- err == nil && r.Reply == true },
	})
	return <-free
}

// Its client may have found the lock through another proxy.
func TestAcquireInTheRegisterOutlivesItsConnectionWithoutAMigration(t *testing.T) {
	h := holdAcquire(t, "SET lock:a mine NX PX 600000")
	h.s.list()[0].pipeline.Kill()
	h.release()
	for range 3 { // a revocation would follow the first read
		if h.isFree("lock:a") {
			t.Fatal("the lock is free")
		}
	}
}

func TestAcquireInTheRegisterIsRevokedByAMigration(t *testing.T) {
	const (
		one = "SET lock:a mine NX PX 600000"
		two = `EVAL "if redis.call('get',KEYS[1]) or redis.call('get',KEYS[2]) then return 0 end ` +
			`for i=1,2 do redis.call('set',KEYS[i],ARGV[1],'px',600000) end return 1" 2 lock:a lock:b mine`
	)
	for name, tt := range map[string]struct {
		acquire     string
		closesFirst bool
	}{
		"its reply is withheld":       {one, false},
		"on two groups":               {two, false},
		"its connection closes first": {one, true},
	} {
		t.Run(name, func(t *testing.T) {
			h := holdAcquire(t, tt.acquire)
			h.begin(membership.OnData)
			if tt.closesFirst {
				h.s.list()[0].pipeline.Kill()
			}
			h.release()
			if tt.acquire == two { // its client must not repeat a script that may do more than acquire
				h.want(closingError)
			}
			h.wantEnd()
			eventually(t, "the masters have no lock", func() bool { return h.isFree("lock:a") && h.isFree("lock:b") })
		})
	}
}
