package proxy

import (
	"context"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/proxy/internal/migrate/carry"
	"redlock-proxy/redlock/membership"
)

// newLoneSite is newCarrySite with a held lock, after some commands on the backend. The backend has no direct client.
func newLoneSite(t *testing.T, backendCommands ...string) *carrySite {
	s := newCarrySite(t)
	s.exchange("SET lock:a t EX 600", "+OK")
	for _, command := range backendCommands {
		s.backend.exchange(command, "+OK")
	}
	s.backend.exchange("QUIT", "+OK")
	s.backend.wantEnd()
	return s
}

func (s *carrySite) wantPlace(want membership.Phase) {
	s.t.Helper()
	if got := s.server.moves.Present().Place(); got != want {
		s.t.Fatalf("got the place %d, want %d", got, want)
	}
}

func TestEveryFormOfMoveCarries(t *testing.T) {
	for _, options := range []string{"", "CARRY", "FORCE", "carry force"} {
		t.Run(options, func(t *testing.T) {
			s := newLoneSite(t)
			s.refused("REDLOCK MOVE MASTERS "+options+" NOW", "syntax error")
			s.exchange("REDLOCK MOVE MASTERS "+options, "*1 +Locks are on the masters. ", "GET lock:a", "$1 t",
				"REDLOCK MOVE MASTERS "+options, "*1 +Locks are on the masters already.")
		})
	}
}

func TestForcedMoveListsWhatItHasOverridden(t *testing.T) {
	s := newCarrySite(t)
	s.exchange("MSET lock:a 1 other 1", "+OK")
	dial(t, s.server.data.Address()).exchange("GET other", "$1 1")
	reply := s.reply(carryIn)
	for _, want := range []string{"*3\r\n" + arrived, "Overridden by FORCE: commands that mix", "uses the data backend directly"} {
		if !strings.Contains(reply, want) {
			t.Errorf("got %q, want %q", reply, want)
		}
	}
	for _, advice := range []string{"Restart the proxies", "repeat this command", "append FORCE"} {
		if strings.Contains(reply, advice) {
			t.Errorf("got %q, want it without %q", reply, advice)
		}
	}
}

func TestBackendMemoryMattersOnlyIfKeysArrive(t *testing.T) {
	for name, tt := range map[string]struct {
		setup []string
		risk  string
	}{
		"a full cache":   {[]string{"CONFIG SET maxmemory-policy volatile-lru", "CONFIG SET maxmemory 4mb"}, "maxmemory"},
		"INFO is denied": {[]string{"ACL SETUSER default -info"}, "memory is unknown"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newLoneSite(t, tt.setup...)
			s.exchange(carryInChecked, arrived)
			s.refused(carryOut, "nothing has moved", tt.risk, "FORCE")
			s.exchange("DEL lock:a", ":1", carryOut, arrived)
		})
	}
}

func TestForceDoesNotOverrideAFullBackendThatNeverEvicts(t *testing.T) {
	s := newLoneSite(t, "CONFIG SET maxmemory 4mb")
	s.refused(carryIn, "nothing has moved", "maxmemory")
	s.begin(4 + membership.OnMasters)
	s.refused(carryOut+" FORCE", "nothing has moved", "maxmemory")
}

func TestLocksCanOnlyLeaveABackendThatDeniesScripts(t *testing.T) {
	s := newLoneSite(t, "ACL SETUSER default -@scripting")
	s.refused(carryInChecked, "nothing has moved", "refuses the script", "FORCE")
	s.refused(carryIn, "carrying stopped", "lock:a", "until it expires")
	s.refused("SET lock:a rival NX EX 600", "could not be carried")
	s.exchange("SET lock:b t NX EX 600", "+OK")
	s.refused(carryOut+" FORCE", "nothing has moved", "refuses the script")
	dial(t, s.server.data.Address()).exchange("PEXPIRE lock:a 0", ":1")
	s.exchange(carryInChecked, arrived)
	s.refused(carryOut+" FORCE", "nothing has moved", "refuses the script")
	s.exchange("GET lock:b", "$1 t")
}

func TestMoveIsNeverForcedFromABackendThatDeniesItsReceipts(t *testing.T) {
	s := newLoneSite(t, "ACL SETUSER default resetkeys ~lock:*")
	s.refused(carryIn, "nothing has moved", "redlock-proxy:carried:")
	s.exchange("SET lock:b t NX EX 600", "+OK")
}

func TestMoveInTheFirstPhaseOfANewQuorumIsNoReversal(t *testing.T) {
	s := newCarrySite(t)
	dial(t, s.server.data.Address()).exchange("SET lock:a direct EX 600", "+OK")
	s.begin(carry.FirstMove)
	s.refused(carryInChecked, "nothing has moved", "uses the data backend directly")
	// Its client may have left.
	if status := sayAll(t, s.addr, "REDLOCK STATUS"); !strings.Contains(status, "MOVE has failed") {
		t.Errorf("status lacks the failure: %s", status)
	}
}

func TestMoveDoesNotBeginTowardABackendThatDeniesScan(t *testing.T) {
	s := newLoneSite(t, "ACL SETUSER default -scan")
	s.begin(4 + membership.OnMasters)
	s.refused(carryOut, "nothing has moved", "run SCAN")
	s.wantPlace(membership.OnMasters)
}

func TestOwnLockCommandsAreRejectedUntilAMoveIsComplete(t *testing.T) {
	s := newCarrySite(t)
	s.carryTo(membership.OnMasters)
	s.exchange("REDLOCK LOCK lock:x t 60000", "-"+errElsewhere, carryInChecked, arrived, "REDLOCK LOCK lock:x t 60000", ":")
}

// startMove sends a move to the masters, and returns while that waits in the carrying phase.
func (s *carrySite) startMove(following ...string) {
	s.t.Helper()
	s.send(append([]string{carryInChecked}, following...)...)
	eventually(s.t, "the move has begun", func() bool { return s.server.moves.Present().Place() != membership.OnData })
}

func TestMoveContinuesWithoutItsClient(t *testing.T) {
	s := newLoneSite(t)
	s.startMove()
	_ = s.Close() // the move must end either way
	eventually(t, "the move is complete", func() bool { return s.server.moves.Present().Place() == membership.OnMasters })
}

func TestCommandsAfterAMoveWaitForIt(t *testing.T) {
	s := newLoneSite(t)
	s.startMove("REDLOCK LOCK lock:b t 60000")
	s.want("*1", "+Locks are on the masters.")
	if reply, err := realredis.ReadReply(s.r); !strings.HasPrefix(reply, ":") {
		t.Errorf("got %q, %v; want a grant", reply, err)
	}
}

// holdMove is startMove for a move that cannot end, because the backend holds back the scripts that carry keys.
func (s *carrySite) holdMove() {
	s.t.Helper()
	s.carryTo(membership.OnMasters)
	dial(s.t, s.server.data.Address()).exchange("CLIENT PAUSE 3600000 WRITE", "+OK")
	s.send(carryInChecked)
	eventually(s.t, "status shows the progress", func() bool {
		return strings.Contains(sayAll(s.t, s.addr, "REDLOCK STATUS"), "REDLOCK MOVE is running: carried 0 of 1 keys")
	})
}

func TestRunningMoveDoesNotDelayAShutdown(t *testing.T) {
	s := newLoneSite(t)
	s.holdMove()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := s.server.Shutdown(ctx); err != nil { // it fails if it has to cut a connection
		t.Error(err)
	}
	if reply, err := realredis.ReadReply(s.r); !strings.Contains(reply, "repeat the command on another") {
		t.Errorf("got %q, %v; want an error with the remedy", reply, err)
	}
}

func TestClientThatWaitsForAMoveIsNotIdle(t *testing.T) {
	s := newCarrySite(t, func(c *Config) { c.IdleTimeout = time.Second }) // shorter than the pause of a move
	s.backend.exchange("QUIT", "+OK")
	s.testConn = dial(t, s.addr)
	s.exchange(carryInChecked, arrived)
}
