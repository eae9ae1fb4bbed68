package proxy

import (
	"testing"

	"redlock-proxy/proxy/internal/status/locktest"
	"redlock-proxy/redlock"
)

// noFencingToken is the reply for the token "unlucky"; see [registerMaster.Fence].
const noFencingToken = "-NOQUORUM …; fake: connection refused"

func TestFencingNumberIsTheReply(t *testing.T) {
	const (
		badOption = "-ERR syntax error: REDLOCK LOCK key token ttl-ms [WAIT ms]"
		badWait   = "-ERR WAIT must be an integer from 1 to 86400000 milliseconds (one day)"
	)
	for _, tt := range []struct {
		command, want string
		applied       bool   // of the acquire
		there         string // what the key holds
	}{
		{"REDLOCK LOCK k holder 30000", ":7", true, ""},
		{"REDLOCK LOCK k holder 30000", "$-1", false, "other"},
		{"REDLOCK LOCK k loser 30000", "$-1", true, ""}, // it was lost before it was asked for the number
		{"redlock fence k holder", ":7", false, "holder"},
		{"REDLOCK FENCE k holder", "$-1", false, "other"},
		{"REDLOCK FENCE k holder", "$-1", false, ""},
		{"REDLOCK LOCK k holder 0", "-ERR invalid expire time in 'redlock|lock' command", false, ""},
		{"REDLOCK LOCK k holder", "-ERR wrong number of arguments for 'redlock|lock' command", false, ""},
		{"REDLOCK LOCK k holder 30000 WAIT 1", ":7", true, ""},
		{"REDLOCK LOCK k holder 30000 WAIT", badOption, false, ""},
		{"REDLOCK LOCK k holder 30000 SOON 1", badOption, false, ""},
		{"REDLOCK LOCK k holder 30000 WAIT 1 2", badOption, false, ""},
		{"REDLOCK LOCK k holder 30000 WAIT 0", badWait, false, ""},
		{"REDLOCK LOCK k holder 30000 WAIT -1", badWait, false, ""},
		{"REDLOCK LOCK k holder 30000 WAIT 1s", badWait, false, ""},
		{"REDLOCK LOCK k holder 30000 WAIT 86400001", badWait, false, ""},
		{"REDLOCK LOCK k holder 0 WAIT 1", "-ERR invalid expire time in 'redlock|lock' command", false, ""},
		{"REDLOCK FENCE k unlucky", noFencingToken, false, "unlucky"},
	} {
		t.Run(tt.command+" "+tt.there, func(t *testing.T) {
			serveVirtual(t, Config{}, func(t *testing.T, s virtualServer) {
				s.q.start = func(op *redlock.Op) {
					op.Outcome = redlock.Outcome{Applied: tt.applied}
					if tt.there != "" {
						op.Outcome.Case, op.Outcome.State = redlock.CaseOther, redlock.State{Kind: redlock.Text, Value: []byte(tt.there), TTL: 1000}
					}
					op.Done(op)
				}
				c := s.dial()
				c.send(tt.command)
				if got := c.reply(); !locktest.Like(got, tt.want) {
					t.Errorf("%s: %q, want %q", tt.command, got, tt.want)
				}
			})
		})
	}
}

// wantHeldWithoutAToken grants an acquire of the token "unlucky". The command must fail, and leave the lock held.
func wantHeldWithoutAToken(t *testing.T, s virtualServer, command string) {
	t.Helper()
	c := s.dial()
	c.send(command)
	done(s.q.take(1)[0])
	if got := c.reply(); !locktest.Like(got, noFencingToken) {
		t.Errorf("got %q, want %q", got, noFencingToken)
	}
	s.q.await(t, 1, 0)
}

// A retry through another proxy may have found the lock, so it must not be released.
func TestLockWithoutAFencingTokenStaysHeld(t *testing.T) {
	for _, wait := range []string{"", " WAIT 60000"} {
		t.Run(wait, func(t *testing.T) {
			serveVirtual(t, Config{}, func(t *testing.T, s virtualServer) {
				wantHeldWithoutAToken(t, s, "REDLOCK LOCK k unlucky 30000"+wait)
			})
		})
	}
}

// While nobody answered it may have been held for too long to be promised, and is taken again.
func TestRepeatedLockWithoutAFencingTokenFails(t *testing.T) {
	serveVirtual(t, Config{}, func(t *testing.T, s virtualServer) {
		q, late := s.q, true
		q.claim = func(op *redlock.Op, _ bool) bool {
			if !late {
				return true
			}
			late = false
			q.mu.Lock()
			q.states[op] = "started"
			q.mu.Unlock()
			go done(op)
			return false
		}
		wantHeldWithoutAToken(t, s, "REDLOCK LOCK k unlucky 30000")
	})
}
