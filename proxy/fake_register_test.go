package proxy

import (
	"sync"
	"time"

	"redlock-proxy/internal/stage"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register"
	"redlock-proxy/redlock/register/acceptor"
)

// newFakeServer returns a server whose string locks go to q, in every database.
func newFakeServer(cfg Config, q quorum) *Server {
	s := newServer(cfg, func(int) (quorum, error) { return q, nil })
	addFakeRegister(s)
	return s
}

// addFakeRegister gives a server without masters a real register on one [registerMaster].
func addFakeRegister(s *Server) {
	master := &registerMaster{records: map[string]acceptor.Record{}}
	r := register.New(redlock.New(redlock.Config{Masters: []redlock.Master{master}, OpTimeout: opTimeout, Clock: redlock.SystemClock()}))
	r.Stage = func() stage.Stage { return stage.Unified }
	s.engine.Register = func(int) (*register.Register, error) { return r, nil }
}

// registerMaster stores the records of a register, and gives fencing tokens. It has no string locks.
type registerMaster struct {
	redlock.InProcess
	mu      sync.Mutex
	records map[string]acceptor.Record
}

func (*registerMaster) Name() string { return "fake" }
func (*registerMaster) Down() string { return "" }

func (m *registerMaster) Send(c *redlock.Call) bool {
	answer := redlock.Answer{Status: redlock.Answered, Votes: true}
	if c.Step != nil {
		answer.Step = m.take(string(c.Table.Key), c.Step)
		answer.Applied = answer.Step.Done
	}
	go c.Deliver(answer)
	return true
}

func (m *registerMaster) take(group string, step *acceptor.Step) *acceptor.Answer {
	m.mu.Lock()
	defer m.mu.Unlock()
	record, exists := m.records[group]
	held := acceptor.Nothing
	if exists {
		held = acceptor.Ours
	}
	next, changed, answer := step.Take(held, record, time.Now().UnixMicro())
	if changed {
		m.records[group] = next
	}
	return &answer
}

// Fence gives the fencing token 7 to "holder", and no vote to "unlucky". No other token holds a lock.
func (*registerMaster) Fence(n redlock.Numbering, answer func(redlock.Numbered)) {
	switch string(n.Token) {
	case "holder":
		go answer(redlock.Numbered{Votes: true, Mine: true, Given: true, Number: 7})
	case "unlucky":
		go answer(redlock.Numbered{Reason: "connection refused"})
	default:
		go answer(redlock.Numbered{Votes: true})
	}
}
