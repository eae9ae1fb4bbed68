package proxy

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// secondProxy returns another server on the masters of s.
func secondProxy(t *testing.T, s *Server) *Server {
	other, _ := newTestServer(t, func(cfg *Config) { cfg.Locks = s.cfg.Locks })
	return other
}

// do sends a command and returns its whole reply on one line.
func (k *keeper) do(command string) string {
	k.t.Helper()
	k.send(command)
	return k.receive()
}

// receive returns the next write of the server on one line.
func (k *keeper) receive() string {
	k.t.Helper()
	buf := make([]byte, 4096)
	_ = k.SetReadDeadline(time.Now().Add(10 * time.Second))
	n, err := k.replies.Read(buf)
	if err != nil {
		k.t.Fatal(err)
	}
	synctest.Wait()
	return strings.Join(strings.Fields(string(buf[:n])), " ")
}

// A step runs on the watching connection, or with the prefix "local:" on another
// connection to its proxy, or with "remote:" on another proxy.
var watchCases = []struct {
	name, before, after string
	commits             bool
}{
	{"lock read", "SET k 1 EX 60", "GET k; wait; TTL k; EXISTS k; MGET k x; TYPE k", true},
	{"lock denied", "SET k 1 EX 60", "SET k 1 NX EX 60; local:SET k 2 NX EX 60; remote:SET k 1 NX EX 60", true},
	{"lock not released", "SET k 1 EX 60", "DELIFEQ k 2; local:DELIFEQ k 2", true},
	{"lock without TTL read", "SETNX k a", "wait; GET k", true},
	{"absent key not changed", "PING", "DEL k; local:EXPIRE k 9; SET k a XX EX 9; HGET k f; GET k", true},
	{"other database", "PING", "local:SELECT 1; local:SET k a EX 9", true},
	{"lock read as free", "SET k 1 EX 60", "remote:DEL k; EXISTS k; remote:SET k 1 NX EX 60", false},
	{"free lock read as held", "PING", "remote:SET k 1 NX EX 60; GET k; remote:DEL k", false},
	{"free lock denied", "PING", "remote:SET k 1 NX EX 60; SET k 2 NX EX 60; remote:DEL k", false},
	{"free lock taken and released", "PING", "local:SET k 1 NX EX 60; local:DEL k", false},
	{"lock rewritten", "SET k 1 EX 60", "local:SET k 1 EX 60", false},
	{"lock given the same TTL", "SET k 1 EX 60", "EXPIRE k 60", false},
	{"lock taken again", "SET k 1 NX EX 60", "remote:DEL k; remote:SET k 1 NX EX 60", false},
	{"lock given a TTL", "SETNX k a", "remote:EXPIRE k 60", false},
	{"lock shortened", "SET k 1 NX EX 60", "remote:EXPIRE k 30", false},
	{"two locks read", "SET k 1 NX EX 60; remote:SET x 1 NX EX 60", "WATCH x; wait; MGET k x", true},
	{"second lock taken again", "SET k 1 NX EX 60; SET x 1 NX EX 60", "WATCH x; remote:DEL x; remote:SET x 1 NX EX 60", false},
	{"second lock shortened", "SET k 1 NX EX 60; SET x 1 NX EX 60", "WATCH x; remote:EXPIRE x 30", false},
	{"lock extended", "SET k 1 EX 60", "wait; remote:EXPIRE k 60", false},

	{"hash read", "HSET k f 1; EXPIRE k 60", "HGET k f; wait; TTL k; MGET k x; HDEL k g; SET k 1 NX EX 9", true},
	{"sibling written", "HSET k f 1; EXPIRE k 60", "INCR {k}n; wait; remote:EXPIRE {k}n 90; local:DEL {k}n", true},
	{"hash given a TTL", "HSET k f 1", "remote:EXPIRE k 60", false},
	{"hash extended", "HSET k f 1; EXPIRE k 60", "wait; remote:EXPIRE k 60", false},
	{"hash shortened", "HSET k f 1; EXPIRE k 60", "remote:EXPIRE k 30", false},
	{"hash persisted", "HSET k f 1; EXPIRE k 60", "remote:PERSIST k", false},
	{"hash rewritten", "HSET k f 1", "local:HSET k f 1", false},
	{"counter restored", "INCR k", "local:INCR k; local:DECR k", false},
	{"counter read in between", "INCR k", "remote:INCR k; GET k; remote:DECR k", false},
	{"counter read by MGET", "INCR k", "remote:INCR k; MGET k x; remote:DECR k", false},
	{"list popped", "RPUSH k a", "local:BLPOP k 0; remote:RPUSH k a", false},
}

func TestExecFailsOnlyIfWatchedKeyChanged(t *testing.T) {
	for _, test := range watchCases {
		for _, queued := range []string{"PING", "DEL k", "TTL k", "SET k 1 EX 60"} {
			t.Run(test.name+"/"+queued, func(t *testing.T) {
				keepStory(t, func(t *testing.T, s *Server) {
					got := playSteps(t, s, test.before+"; WATCH k; "+test.after+"; MULTI; "+queued+"; EXEC")
					if commits := got != "*-1"; commits != test.commits {
						t.Errorf("EXEC: got %q, want commit = %v", got, test.commits)
					}
				})
			})
		}
	}
}

// playSteps runs steps in the notation of watchCases and returns the last reply.
func playSteps(t *testing.T, s *Server, steps string) (reply string) {
	clients := map[string]*keeper{"": newKeeper(t, s), "local": newKeeper(t, s), "remote": newKeeper(t, secondProxy(t, s))}
	for step := range strings.SplitSeq(steps, "; ") {
		who, command, ok := strings.Cut(step, ":")
		if !ok {
			who, command = "", step
		}
		if command == "wait" {
			time.Sleep(2 * time.Second)
		} else if reply = clients[who].do(command); strings.HasPrefix(reply, "-") {
			t.Fatalf("%s: %s", step, reply)
		}
	}
	return reply
}

func TestPipelinedWritesCountOnlyAfterWatch(t *testing.T) {
	c := dial(t, serveEmbedded(t))
	for range 20 {
		c.send("SET k a EX 60", "WATCH k", "MULTI", "EXEC", "WATCH k", "SET k a EX 60", "MULTI", "EXEC")
		c.want("+OK", "+OK", "+OK", "*0", "+OK", "+OK", "+OK", "*-1")
	}
}
