package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/replication"
)

const (
	probeInterval = 250 * time.Millisecond
	// defaultTimeout exceeds the 5 seconds after which a slow script makes Redis reply BUSY.
	defaultTimeout = 6 * time.Second
	// retireGrace is how long a connection to a replaced server may still deliver replies.
	retireGrace = 500 * time.Millisecond

	problemReplica = "it is a replica, so writes fail until its address leads to a primary"
)

// monitor probes the backend, and retires the connections to a server that has hung or has
// been replaced. One goroutine owns it.
type monitor struct {
	*Redis
	last     server      // the server that responded last
	lostAt   time.Time   // when the connection to it ended
	acceptAt time.Time   // see rejectMaster
	watchdog *time.Timer // runs while the backend is silent

	sawCaches bool // see noteCaches
}

// server is what a probe has found. Fields that the backend does not disclose are zero.
type server struct {
	address, runID   string
	replica, cluster bool
	noHello, noInfo  bool
	loading          bool
	untracked        bool // no client has CLIENT TRACKING on
	shards           int
	run              *replication.Server
	reportedAt       time.Time
}

func (m *monitor) run(ctx context.Context) {
	defer m.responded()
	for ; ctx.Err() == nil; dial.Pause(ctx, probeInterval) {
		attempt, cancel := context.WithCancel(ctx)
		m.reprobe.Store(&cancel)
		err := withConn(attempt, m.openUnchecked, m.watch)
		if errors.Is(err, errProxy) {
			err = m.reject(err)
		}
		if err != nil && attempt.Err() == nil {
			m.failed(err)
		}
		cancel()
	}
}

// watch probes one server until it fails. It returns nil if the server is a replica: a new
// connection to the same address may reach its successor.
func (m *monitor) watch(c *dial.Conn) error {
	found, err := m.identify(c)
	if err != nil {
		return err
	}
	m.adopt(found)
	for err == nil && !m.last.replica {
		m.noteCaches()
		if err = idle(c); err == nil {
			err = cmp.Or(m.rejectMaster(m.last.runID), m.last.probe(c))
		}
		m.setProblem(m.last.problem())
		if err == nil {
			m.noteProbe()
		}
	}
	m.uncached.Store(false) // until the next report
	m.changes.Add(1)
	if m.lostAt = time.Now(); m.last.runID == "" {
		m.last.run.Replace() // a client may reach its successor first, and could not tell
	}
	return err
}

// noteCaches rules out client-side caches until a report fails to do so.
func (m *monitor) noteCaches() {
	m.sawCaches = m.sawCaches || !m.last.untracked
	m.uncached.Store(!m.sawCaches)
}

// identify probes a newly connected server, and loads its version and its commands.
func (m *monitor) identify(c *dial.Conn) (server, error) {
	info, err := query(c, dial.Timeout, "INFO", "server")
	if err != nil {
		return server{}, err
	}
	s := server{address: m.Address(), runID: infoField(info, "run_id"), cluster: infoField(info, "redis_mode") == "cluster"}
	if err := m.rejectMaster(s.runID); err != nil {
		return s, err
	}
	if version := infoField(info, "redis_version"); version != "" {
		m.version.Store(&version)
	}
	s.run, s.noInfo = m.last.run, info.IsError()
	// Without a run ID, a restart cannot be ruled out.
	sameProcess := s.address == m.last.address && s.runID != "" && s.runID == m.last.runID
	if !sameProcess || m.last.replica {
		s.run = replication.NewServer(s.runID)
	}
	if err := s.probe(c); err != nil {
		return s, err
	}
	m.identified.Store(new(s))
	if s.replica && m.table.Load() != nil {
		return s, nil
	}
	commands, err := query(c, dial.Timeout, "COMMAND")
	switch {
	case err != nil:
	case commands.N > 0:
		m.table.Store(tableOf(commands))
	case m.table.Swap(builtinTable()) != builtinTable():
		m.cfg.Logger.Info("data backend does not allow COMMAND; using the built-in command table", "address", s.address, "reply", commands.Text)
	}
	return s, err
}

// adopt makes found the current server.
func (m *monitor) adopt(found server) {
	m.responded()
	switch {
	case found.address != m.last.address: // the first server, or discovery has retired the connections
	case found.replica && m.last.replica:
	case m.last.replica:
		m.conns.retireBefore(time.Now())
	case found.runID == "" || found.runID != m.last.runID:
		m.conns.retireBefore(m.lostAt)
	default: // after a mere stall, transactions and blocked clients continue
		m.retireShared()
	}
	if old := m.current.Swap(found.run); old != found.run {
		old.Replace()
	}
	m.changes.Add(1)
	m.last = found
	m.setProblem(found.problem())
	m.tried(nil)
	m.noteProbe()
	m.markProbed()
}

func (m *monitor) failed(err error) {
	m.noteFailure(err)
	m.tried(err)
	m.markProbed()
	if _, refused := errors.AsType[*dial.Refusal](err); refused {
		m.responded()
	} else if m.watchdog == nil {
		m.watchdog = time.AfterFunc(m.cfg.DataTimeout-dial.AnswerTimeout-retireGrace, func() { m.conns.retireBefore(time.Now()) })
	}
}

func (m *monitor) responded() {
	if m.watchdog != nil {
		m.watchdog.Stop()
		m.watchdog = nil
	}
}

// probe updates the role and the numbers of replicas and shards.
func (s *server) probe(c *dial.Conn) error {
	if err := s.report(c); err != nil {
		return err
	}
	role, err := s.role(c)
	if s.replica = role == "replica" || role == "slave"; err != nil || !s.cluster {
		return err
	}
	info, err := query(c, dial.AnswerTimeout, "CLUSTER", "INFO")
	if shards, err := strconv.Atoi(infoField(info, "cluster_size")); err == nil {
		s.shards = shards
	}
	return err
}

// role prefers HELLO, which no ACL can forbid. Servers before Redis 6 do not have it.
func (s *server) role(c *dial.Conn) (string, error) {
	if !s.noHello {
		reply, err := query(c, dial.AnswerTimeout, "HELLO", "2")
		if s.noHello = reply.IsError(); !s.noHello {
			hello := fields(reply)
			s.cluster = s.cluster || hello["mode"].Text == "cluster"
			return hello["role"].Text, err
		}
	}
	info, err := query(c, dial.AnswerTimeout, "INFO", "replication")
	return infoField(info, "role"), err
}

// problem says why a responding server cannot serve as the backend, or is empty.
func (s *server) problem() string {
	switch {
	case s.shards > 1:
		return fmt.Sprintf("a Redis Cluster with %d shards is unsupported, and most keys get an error; use a single primary", s.shards)
	case s.replica:
		return problemReplica
	}
	return ""
}

// idle waits until the next probe is due, or the connection ends.
func idle(c *dial.Conn) error {
	_ = c.SetDeadline(time.Now().Add(probeInterval))
	if _, err := c.Receive(1); !errors.Is(err, os.ErrDeadlineExceeded) {
		return errors.New(dial.WhyLost(cmp.Or[error](err, dial.ErrOutOfStep)))
	}
	return nil
}

func query(c *dial.Conn, timeout time.Duration, args ...string) (dial.Reply, error) {
	_ = c.SetDeadline(time.Now().Add(timeout))
	replies, err := c.Do(args)
	if err != nil {
		return dial.Reply{}, err
	}
	return replies[0], nil
}

func infoField(info dial.Reply, name string) string { return replication.Field(info.Text, name) }
