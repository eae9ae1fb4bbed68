package proxy

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	direct "redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/proxy/internal/migrate/moving"
	"redlock-proxy/redlock/membership"
)

const (
	holderUnknown = "-ERR redlock-proxy: locks are moving, and this lock exists on both"

	reentrantAcquire = `if redis.call('exists',KEYS[1])==0 or redis.call('hexists',KEYS[1],ARGV[1])==1 then ` +
		`redis.call('hincrby',KEYS[1],ARGV[1],1) redis.call('pexpire',KEYS[1],600000) return 1 end return 0`
	hashRenewal = `if redis.call('hexists',KEYS[1],ARGV[1])==1 then return redis.call('pexpire',KEYS[1],600000) end return 0`
)

type exchanger interface{ exchange(pairs ...string) }

// mastersConn runs commands on the masters in any phase.
type mastersConn struct {
	t    *testing.T
	conn net.Conn
	r    *bufio.Reader
}

func dialMasters(t *testing.T, s *Server) mastersConn {
	conn := s.dialCarrier(func() string { return "" })
	t.Cleanup(func() { _ = conn.Close() })
	return mastersConn{t, conn, bufio.NewReader(conn)}
}

func (c mastersConn) exchange(pairs ...string) {
	c.t.Helper()
	_ = c.conn.SetDeadline(time.Now().Add(patience)) // the read reports a closed connection
	for pair := range slices.Chunk(pairs, 2) {
		if _, err := fmt.Fprintf(c.conn, "%s\r\n", pair[0]); err != nil {
			c.t.Fatal(err)
		}
		if got, err := realredis.ReadReply(c.r); err != nil || !strings.HasPrefix(got, pair[1]) {
			c.t.Fatalf("%s on the masters: got %q, %v; want %q", pair[0], got, err, pair[1])
		}
	}
}

// duplicateSite is a proxy with connections that write to each side whatever the phase, as late commands do.
type duplicateSite struct {
	*carrySite
	source, target exchanger
	home, away     string // arguments of REDLOCK MOVE
}

// inBothDirections runs a test before a move from each side. One held lock keeps that move from ending.
func inBothDirections(t *testing.T, test func(s *duplicateSite)) {
	for _, away := range []string{"MASTERS", "DATA"} {
		t.Run("to "+away, func(t *testing.T) {
			site := newCarrySite(t)
			masters := dialMasters(t, site.server)
			s := &duplicateSite{site, site.backend, masters, "DATA", away}
			if away == "DATA" {
				s.source, s.target, s.home = masters, site.backend, "MASTERS"
				s.begin(4 + membership.OnMasters)
			}
			s.exchange("SET lock:leader x NX EX 600", "+OK")
			test(s)
		})
	}
}

func (s *duplicateSite) move(to string) { s.exchange("REDLOCK MOVE "+to, "*1 +New locks") }

// grant acquires a hash lock and a string lock for an owner.
func grant(c exchanger, owner string) {
	c.exchange(evalOf(reentrantAcquire, "1 lock:h "+owner), ":1", "SET lock:s "+owner+" NX EX 600", "+OK")
}

func (s *duplicateSite) wantNoHolderConfirmed() {
	s.t.Helper()
	for _, owner := range []string{"late", "holder"} {
		s.exchange(evalOf(reentrantAcquire, "1 lock:h "+owner), holderUnknown, evalOf(hashRenewal, "1 lock:h "+owner), holderUnknown,
			extending+" lock:s "+owner+" 600000", holderUnknown, "SET lock:s "+owner+" NX GET EX 600", holderUnknown,
			"SET lock:s "+owner+" NX EX 600", "$-1")
	}
	s.exchange("GET lock:s", holderUnknown, "WATCH lock:s", holderUnknown, "SET lock:other x NX EX 600", "+OK", "DEL lock:other", ":1", "GET lock:leader", "$1 x")
}

func TestLateGrantOnTheSourceDoesNotDisturbTheHolder(t *testing.T) {
	inBothDirections(t, func(s *duplicateSite) {
		s.move(s.away)
		grant(s.testConn, "holder")
		grant(s.source, "late")
		s.exchange(evalOf(reentrantAcquire, "1 lock:h late"), ":0", extending+" lock:s late 600000", ":0",
			evalOf(hashRenewal, "1 lock:h holder"), ":1", extending+" lock:s holder 600000", ":1",
			"WATCH lock:s", "+OK", "GET lock:s", "$6 holder", "MULTI", "+OK", "EXPIRE lock:s 600", "+QUEUED", "EXEC", "*1 :1",
			releasing+" lock:s holder", ":1", "DEL lock:h", ":1", "EXISTS lock:h", ":0")
	})
}

func TestReversedMoveConfirmsNeitherCopyOfALock(t *testing.T) {
	inBothDirections(t, func(s *duplicateSite) {
		s.move(s.away)
		grant(s.testConn, "holder")
		grant(s.source, "late")
		s.move(s.home)
		s.wantNoHolderConfirmed()
		s.move(s.away)
		s.wantNoHolderConfirmed()
		s.refused("REDLOCK MOVE "+s.away+" CARRY FORCE", "is on both sides")
	})
}

func TestLateGrantOfAnEarlierMoveIsNotTakenForTheHolders(t *testing.T) {
	inBothDirections(t, func(s *duplicateSite) {
		grant(s.testConn, "holder")
		grant(s.target, "late")
		s.move(s.away)
		s.wantNoHolderConfirmed()
	})
}

func TestLockWithAnUnknownHolderCanBeReleased(t *testing.T) {
	inBothDirections(t, func(s *duplicateSite) {
		grant(s.target, "late")
		s.source.exchange(evalOf(reentrantAcquire, "1 lock:h holder"), ":1")
		s.move(s.away)
		for _, owners := range [][2]string{{"late", "holder"}, {"holder", "late"}} {
			s.source.exchange("SET lock:s holder EX 600", "+OK")
			s.target.exchange("SET lock:s late EX 600", "+OK")
			s.exchange(releasing+" lock:s stranger", ":0", releasing+" lock:s "+owners[0], ":1", extending+" lock:s "+owners[1]+" 600000", ":1")
		}
		s.exchange("DEL lock:h", ":1", evalOf(reentrantAcquire, "1 lock:h next"), ":1")
	})
}

// The two sides are looked up one after the other, so an ordinary handover in between shows the lock on both.
func TestHandoverBetweenTheLookupsIsNoLateGrant(t *testing.T) {
	var relay *realredis.Relay
	var backendAddr string
	s := newCarrySite(t, func(c *Config) {
		backendAddr = c.Data.Address()
		relay = realredis.RunRelay(t, backendAddr, nil)
		c.Data = data.Open(data.Config{Addr: direct.Addr{Address: relay.Addr()}, LockKeys: []string{"lock:*"}, Logger: c.Logger})
		t.Cleanup(c.Data.Close)
	})
	s.exchange(evalOf(reentrantAcquire, "1 lock:h first"), ":1")
	s.begin(membership.ToMasters) // not clean

	found, handedOver := make(chan struct{}, 1), make(chan struct{})
	var holdLookup func(string) string
	holdLookup = func(reply string) string {
		if !strings.HasSuffix(reply, ":1\r\n") {
			relay.Twist.Store(&holdLookup)
			return reply
		}
		found <- struct{}{}
		select {
		case <-handedOver:
		case <-t.Context().Done():
		}
		return reply
	}
	relay.Twist.Store(&holdLookup)
	s.send(evalOf(reentrantAcquire, "1 lock:h waiter"))
	eventually(t, "the lock is found on the source", func() bool { return len(found) > 0 })
	dial(t, backendAddr).exchange("DEL lock:h", ":1")
	dialMasters(t, s.server).exchange(evalOf(reentrantAcquire, "1 lock:h second"), ":1")
	close(handedOver)
	s.want(":0")
}

// Release 0.11.0 reverses a move by taking the next phase in the other direction.
func TestReversalByTheLastReleaseIsNotClean(t *testing.T) {
	inBothDirections(t, func(s *duplicateSite) {
		s.move(s.away)
		phase := s.server.moves.Present().Phase
		for reversals := range 30 {
			if got, want := moving.IsClean(phase+2*membership.Phase(reversals)), reversals == 0; got != want {
				s.t.Errorf("after %d reversals of phase %d: got clean %v, want %v", reversals, phase, got, want)
			}
		}
	})
}
