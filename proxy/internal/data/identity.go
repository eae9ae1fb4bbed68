package data

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"redlock-proxy/internal/dial"
)

// The backend must be neither a master, whose keys a resync would spread, nor a proxy, which may
// forward each command back. Such a backend counts as down. Addresses prove nothing, so it is
// recognized by its replies, and only by those that leave no doubt. Every connection checks for
// a proxy in nameConnection, because one that is missed starts the loop.

var (
	errProxy  = errors.New("it is this proxy or another redlock-proxy; set --data to the Redis server itself")
	errMaster = errors.New("--data needs a Redis that is not in --masters")
)

// masterReconnect is how long the proxy may take to learn the run_id of a restarted master.
const masterReconnect = dial.LongestPause + dial.AnswerTimeout

// open connects and logs in, unless the backend is rejected. It waits for the first probe.
func (r *Redis) open(ctx context.Context) (net.Conn, error) {
	if err := r.rejection(); err != nil {
		return nil, err
	}
	conn, err := r.openUnchecked(ctx)
	if err != nil || !r.monitored() {
		return conn, err
	}
	select {
	case <-r.probed:
		err = r.rejection()
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

// monitored is false for [Advise], which forwards nothing and accepts any server.
func (r *Redis) monitored() bool { return r.probed != nil }

// rejection says why the backend must not be used, or is nil.
func (r *Redis) rejection() error {
	if err := r.rejected.Load(); err != nil {
		return *err
	}
	return nil
}

// reject closes all connections to the backend and prevents new ones. It returns err.
func (m *monitor) reject(err error) error {
	m.rejected.Store(&err)
	m.acceptAt = time.Time{}
	m.conns.retireBefore(time.Now())
	return err
}

// rejectMaster rejects a server that has the run_id of a master, and accepts any other.
func (m *monitor) rejectMaster(runID string) error {
	if runID != "" && m.cfg.MasterWithRunID != nil {
		if name := m.cfg.MasterWithRunID(runID); name != "" {
			return m.reject(fmt.Errorf("it is the same server as the master %s; %w", name, errMaster))
		}
	}
	if err := m.rejection(); errors.Is(err, errMaster) { // it may only have restarted
		if m.acceptAt.IsZero() {
			m.acceptAt = time.Now().Add(masterReconnect)
		}
		if time.Now().Before(m.acceptAt) {
			return err
		}
	}
	m.rejected.Store(nil)
	return nil
}
