package proxy

import (
	"strings"
	"testing"

	"redlock-proxy/redlock"
)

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
		{"REDLOCK FENCE k unlucky", "-NOQUORUM nobody answers", false, "unlucky"},
	} {
		t.Run(tt.command+" "+tt.there, func(t *testing.T) {
			q := newFakeQuorum()
			q.start = func(op *redlock.Op) {
				op.Outcome = redlock.Outcome{Applied: tt.applied}
				if tt.there != "" {
					op.Outcome.Case, op.Outcome.State = redlock.CaseOther, redlock.State{Kind: redlock.Text, Value: []byte(tt.there), TTL: 1000}
				}
				op.Done(op)
			}
			_, addr := serve(t, Config{}, q)
			if got := talk(t, addr).say(tt.command); strings.TrimSuffix(got, "\r\n") != tt.want {
				t.Errorf("%s: %q, want %q", tt.command, got, tt.want)
			}
			q.check(t)
		})
	}
}

// A retry through another proxy may have found the lock, so it must not be released.
func TestLockWithoutAFencingTokenStaysHeld(t *testing.T) {
	for _, wait := range []string{"", " WAIT 60000"} {
		t.Run(wait, func(t *testing.T) {
			q := newFakeQuorum()
			_, addr := serve(t, Config{}, q)
			c := talk(t, addr)
			c.send("REDLOCK LOCK k unlucky 30000" + wait)
			done(q.take(1)[0])
			if got := c.read(); got != "-NOQUORUM nobody answers\r\n" {
				t.Errorf("%q", got)
			}
			q.await(t, 1, 0)
		})
	}
}

// While nobody answered it may have been held for too long to be promised, and is taken again.
func TestRepeatedLockWithoutAFencingTokenFails(t *testing.T) {
	q := newFakeQuorum()
	late := true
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
	_, addr := serve(t, Config{}, q)
	c := talk(t, addr)
	c.send("REDLOCK LOCK k unlucky 30000")
	done(q.take(1)[0])
	if got := c.read(); got != "-NOQUORUM nobody answers\r\n" {
		t.Errorf("%q", got)
	}
	q.await(t, 1, 0)
}
