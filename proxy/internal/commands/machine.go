package commands

import (
	"errors"
	"sync"
	"time"

	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/pubsub"
)

// errList says that the script pushes to a key that the run did not take for a
// list: it has to begin again. Nothing catches it.
var errList = errors.New("script: a key is a list")

// machine runs scripts and transactions on a model of the keys that they touch,
// one after the other. It is not safe for concurrent use, and its values live
// until the next run.
type machine struct {
	*lua.Machine
	model lockModel
	env   *Env
	words [][]byte // the command that is running

	raising  bool      // an error of the command that is running ends the script
	now      time.Time // zero until the script asks
	resp3    bool      // redis.setresp(3)
	readOnly bool

	keys   *keyspace.Keys // to run on instead of the model, if not nil
	keysDB int            // their database
	typed  [][]byte       // the keys of a command that only such keys serve, if a run met one

	failed    commandError // the latest of this run
	unfetched bool         // this run must be refused, see [Env.Unfetched]

	queuedErrors  []fault.Queued // of this run
	repliedErrors []fault.Queued // of the run that gave the reply

	published []Publication          // by this run
	said      []Publication          // by the run that was answered last
	heard     map[pubsub.Topic]int64 // receivers of the channels that were published to

	listed     *listing // nil until a run of the command has called KEYS
	listingUse listingUse

	size replySize // what is left of it while a reply is measured

	large chan struct{} // see [machine.beginLargeRun]; nil unless this machine occupies it
}

func newMachine() *machine {
	m := &machine{}
	m.Machine = lua.NewMachine(m)
	m.Large = m.beginLargeRun
	return m
}

// Same is whether the unknown value of a key is b.
func (m *machine) Same(key int, b []byte) (bool, error) { return m.model.same(key, b) }

// wall is the wall clock, which stands still in a script and, for the sake of
// one answer, in all runs that belong to one EVAL.
func (m *machine) wall() time.Time {
	if m.now.IsZero() {
		m.now = m.env.Wall()
	}
	return m.now
}

// run runs a script under an assumption about its key. The result is what it
// returns, or what it throws if err is lua.ErrThrown.
func (m *machine) run(s *script, keys, args [][]byte, assume premise) (lua.Value, error) {
	m.Start()
	m.model.start(assume)
	m.failed, m.queuedErrors, m.unfetched = commandError{}, nil, false
	m.raising, m.resp3, m.published, m.typed = false, false, nil, nil
	m.listingUse = listingUse{}
	if s.tx != nil {
		return s.tx.run(m)
	}
	v, err := m.Machine.Run(s.main, keys, args)
	if m.unfetched {
		m.published, m.typed = nil, nil
		return lua.Value{}, m.refuseFor(fault.Migration, fault.Unfetched)
	}
	return v, err
}

// release drops every reference to what was run, and returns the machine to its pool.
func (m *machine) release(pool *sync.Pool) {
	m.Machine.Release()
	m.endLargeRun()
	m.model.clear()
	clear(m.words[:cap(m.words)])
	m.env, m.published, m.said, m.heard, m.listed = nil, nil, nil, nil, nil
	m.keys, m.typed, m.failed = nil, nil, commandError{}
	m.queuedErrors, m.repliedErrors = nil, nil
	m.listingUse = listingUse{}
	pool.Put(m)
}
