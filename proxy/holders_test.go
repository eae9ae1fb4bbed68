package proxy

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/redlock/masters"
)

// overrunDelay is the longest wait before a proxy asks the others about a late command.
const overrunDelay = 101 * time.Millisecond

// overrunsOf returns the key, reason and text of each overrun.
func overrunsOf(s *Server) (rows []string) {
	time.Sleep(overrunDelay)
	for _, o := range shown(s.journal.OverrunsTable(10)) {
		rows = append(rows, strings.Join([]string{o[4], o[2], o[6]}, " "))
	}
	return rows
}

func wantLines(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s:\ngot  %q\nwant %q", what, got, want)
	}
}

// lockRow returns the state, age and holder of a key in REDLOCK LOCKS.
func lockRow(t *testing.T, s *Server, key string) []string {
	t.Helper()
	lines, err := s.journal.LocksTable(context.Background(), 0, masters.KeyFilter{}, 100)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range shown(lines) {
		if row[0] == key {
			return []string{row[4], row[6], row[8]}
		}
	}
	return nil
}

func TestHolderIsKnownAfterDisconnect(t *testing.T) {
	story(t, []string{"SET cron:backup host-1 NX EX 60 → +OK", "5s"}, func(s *Server) {
		wantLines(t, "lock", lockRow(t, s, "cron:backup"), "held", "5s", "pipe (disconnected)")
	})
}

func TestLateDelIsAnOverrun(t *testing.T) {
	const stolen = "job taken 400ms late; it deleted another client's lock"
	for name, test := range map[string]struct {
		steps string // after client a's lock has expired
		want  []string
	}{
		"it removes the next lock":     {"b SET job b NX PX 9000,a DEL job", []string{stolen}},
		"the token is shared":          {"b SET job a NX PX 9000,a DEL job", []string{stolen}},
		"the key is in the register":   {"b SET job x NX PX 9000,b SET job b PX 9000,a DEL job", []string{stolen}},
		"it finds nothing, twice":      {"a DEL job,a DEL job", []string{"job lapsed 400ms late; no other client is known to have acquired it"}},
		"the next holder releases":     {"b SET job b NX PX 9000,b DEL job", nil},
		"an operator deletes the lock": {"b SET job b NX PX 9000,c DEL job", nil},
		"the client acquires again":    {"a SET job c NX PX 9000,a DEL job,a DEL job", nil},
	} {
		t.Run(name, func(t *testing.T) {
			keepStory(t, func(t *testing.T, s *Server) {
				clients := map[byte]unifiedClient{'a': {newKeeper(t, s)}, 'b': {newKeeper(t, s)}, 'c': {newKeeper(t, s)}}
				clients['a'].say("SET job a NX PX 300", "+OK")
				time.Sleep(700 * time.Millisecond)
				for step := range strings.SplitSeq(test.steps, ",") {
					clients[step[0]].do(step[2:])
				}
				synctest.Wait()
				wantLines(t, "overruns", overrunsOf(s), test.want...)
			})
		})
	}
}
