package commands

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"redlock-proxy/internal/testenv/oracle"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/pubsub"
	"redlock-proxy/resp"
)

// publications are what a lock says it publishes, as "channel=payload".
func publications(c *Command) string {
	var list []string
	for _, p := range c.Publications() {
		list = append(list, fmt.Sprintf("%s=%s", p.Channel, p.Payload))
	}
	return strings.Join(list, " ")
}

// parsed is the command of an EVAL with one key, "k".
func parsed(t *testing.T, e *Env, text string, args ...string) *Command {
	t.Helper()
	c := new(Command)
	if fault := e.Parse(c, words(append([]string{"EVAL", text, "1", "k"}, args...)), 0); fault != "" {
		t.Fatal(fault)
	}
	return c
}

// Scripts with messages, written after what the libraries do.
const (
	// Spring Integration's release in pub/sub mode.
	releaseAndTell = `if redis.call('GET', KEYS[1]) == ARGV[1] then
		if redis.call('UNLINK', KEYS[1]) == 1 then redis.call('PUBLISH', ARGV[2], KEYS[1]) return 1 end
	end return nil`
	// simple-redis-mutex's.
	releaseTellAndReturnNothing = `if redis.call('get', KEYS[1]) == ARGV[1] then
		redis.call('del', KEYS[1]) redis.call('publish', ARGV[2], ARGV[1]) end`
)

func TestScriptsPublishInTheCaseThatIsDecided(t *testing.T) {
	text := func(value string) redlock.State {
		return redlock.State{Kind: redlock.Text, Value: []byte(value), TTL: 500}
	}
	tests := []struct {
		name, script string
		out          redlock.Outcome
		reply, want  string
	}{
		{"Spring, mine", releaseAndTell, redlock.Outcome{Case: redlock.CaseMine, Applied: true}, ":1\r\n", "ch=k"},
		{"Spring, absent", releaseAndTell, redlock.Outcome{Case: redlock.CaseAbsent}, "$-1\r\n", ""},
		{"Spring, other", releaseAndTell, redlock.Outcome{Case: redlock.CaseOther, State: text("other")}, "$-1\r\n", ""},
		{"simple-redis-mutex, mine", releaseTellAndReturnNothing, redlock.Outcome{Case: redlock.CaseMine, Applied: true}, "$-1\r\n", "ch=tok"},
		{"simple-redis-mutex, other", releaseTellAndReturnNothing, redlock.Outcome{Case: redlock.CaseOther, State: text("other")}, "$-1\r\n", ""},
		{"no quorum", releaseAndTell, redlock.Outcome{Err: errors.New("nobody")}, "-NOQUORUM nobody\r\n", ""},
		{"several, numbers too", `if redis.call('get', KEYS[1]) == ARGV[1] then redis.call('publish', 'a', 1) redis.call('publish', 'b', 2.5) end`,
			redlock.Outcome{Case: redlock.CaseMine}, "$-1\r\n", "a=1 b=2.5"},
		{"before an error", `redis.call('set', KEYS[1], 'x') redis.call('publish', 'a', 'b') error('no')`,
			redlock.Outcome{Case: redlock.CaseAbsent, Applied: true}, "-ERR user_script:1: no script: …\r\n", "a=b"},
	}
	for _, tt := range tests {
		c := parsed(t, testEnv(), tt.script, "tok", "ch")
		if c.MayLearn {
			t.Errorf("%s: takes two rounds", tt.name)
		}
		if got := publications(c); got != "" {
			t.Errorf("%s: publishes %q before the vote", tt.name, got)
		}
		reply, _ := c.Reply(nil, 2, []redlock.Outcome{tt.out}, nil)
		head, _, _ := strings.Cut(tt.reply, "…")
		if got := publications(c); !strings.HasPrefix(string(reply), head) || got != tt.want {
			t.Errorf("%s: %q and %q published, want %q and %q", tt.name, reply, got, tt.reply, tt.want)
		}
	}
}

func TestWhatIsPublishedIsOfTheLastReply(t *testing.T) {
	c := parsed(t, testEnv(), releaseAndTell, "tok", "ch")
	c.Reply(nil, 2, []redlock.Outcome{{Case: redlock.CaseMine, Applied: true}}, nil)
	if got := publications(c); got != "ch=k" {
		t.Errorf("%q", got)
	}
	c.Reply(nil, 2, []redlock.Outcome{{Err: errors.New("too late")}}, nil)
	if got := publications(c); got != "" {
		t.Errorf("after an error: %q", got)
	}
	c.Reply(nil, 2, []redlock.Outcome{{Case: redlock.CaseMine, Applied: true}}, nil)
	if testEnv().Parse(c, words([]string{"GET", "k"}), 0); publications(c) != "" {
		t.Errorf("by another command: %q", publications(c))
	}
}

func TestMessagesWithTheValueAreLearned(t *testing.T) {
	const script = `local v = redis.call('get', KEYS[1]) redis.call('publish', 'c', v) redis.call('del', KEYS[1])`
	c := parsed(t, testEnv(), script)
	if !c.MayLearn {
		t.Error("the value is known without asking")
	}
	state := redlock.State{Kind: redlock.Text, Value: []byte("other"), TTL: 500}
	var again redlock.Swap
	reply, more := c.Reply(nil, 2, []redlock.Outcome{{Case: redlock.CaseOther, State: state}}, &again)
	if !more || len(reply) > 0 || again.Mine.Effect != redlock.Delete {
		t.Fatalf("%q, more %v: %+v", reply, more, again)
	}
	reply, more = c.Reply(nil, 2, []redlock.Outcome{{Case: redlock.CaseMine, Applied: true}}, &again)
	if got := publications(c); more || string(reply) != "$-1\r\n" || got != "c=other" {
		t.Errorf("%q, more %v, %q published", reply, more, got)
	}
}

func TestRefusedRunsPublishNothing(t *testing.T) {
	const script = `local v = redis.call('get', KEYS[1]) if #v == 3 then redis.call('publish', 'c', 'x') redis.call('hset', 'l', 'f', 'x') end`
	c := parsed(t, testEnv(), script)
	state := redlock.State{Kind: redlock.Text, Value: []byte("tok"), TTL: 500}
	reply, _ := c.Reply(nil, 2, []redlock.Outcome{{Case: redlock.CaseOther, State: state}}, new(redlock.Swap))
	if got := publications(c); !strings.Contains(string(reply), "calls 'HSET'") || got != "" {
		t.Errorf("%q and %q published", reply, got)
	}
}

func TestAScriptMayPublishWithoutAKey(t *testing.T) {
	c := parsed(t, testEnv(), `return redis.call('publish', KEYS[1], 'x')`)
	if len(c.Swaps) != 0 {
		t.Fatalf("%d swaps", len(c.Swaps))
	}
	reply, _ := c.Reply(nil, 2, nil, nil)
	if got := publications(c); string(reply) != ":0\r\n" || got != "k=x" {
		t.Errorf("%q and %q published", reply, got)
	}
}

func TestAllRunsOfAScriptSeeTheSameReceivers(t *testing.T) {
	e := testEnv()
	asked := 0
	e.Receivers = func(pubsub.Topic) int64 { asked++; return int64(asked) }
	c := parsed(t, e, `if redis.call('get', KEYS[1]) == ARGV[1] then redis.call('del', KEYS[1]) end return redis.call('publish', 'c', 'x') + redis.call('publish', 'c', 'y')`, "tok")
	reply, _ := c.Reply(nil, 2, []redlock.Outcome{{Case: redlock.CaseMine}}, nil)
	if string(reply) != ":2\r\n" || asked != 1 {
		t.Errorf("%q after %d questions", reply, asked)
	}
	c = parsed(t, e, `return redis.call('publish', 'c', 'x')`)
	if reply, _ := c.Reply(nil, 2, nil, nil); string(reply) != ":2\r\n" {
		t.Errorf("another run: %q", reply)
	}
}

func TestPublishingIsBounded(t *testing.T) {
	for _, tt := range []struct{ script, want string }{
		{`for i = 1, 256 do redis.call('publish', 'c', i) end`, "$-1\r\n"},
		{`for i = 1, 257 do redis.call('publish', 'c', i) end`, "publishes more than 256 messages"},
		{`local s = ('x'):rep(10000) for i = 1, 200 do redis.call('publish', 'c', s) end`, "needs more than 1024 KiB"},
	} {
		e := testEnv()
		got := free().run(t, e, 2, "EVAL", tt.script, "1", "k")
		if !strings.Contains(got, tt.want) {
			t.Errorf("%s: %q, want %q", tt.script, got, tt.want)
		}
	}
}

// What arrives is compared with what a lock says it publishes, the reply byte
// for byte.
func TestPublishingScriptsAreLikeRealRedis(t *testing.T) {
	addr := realredis.Run(t).Addr
	conn, ear := realredis.Dial(t, addr, 2), realredis.Dial(t, addr, 2)
	ear.Do([]string{"PSUBSCRIBE", "*"})
	server := oracle.Identify(t, conn)
	e := testEnv()
	e.Receivers = func(pubsub.Topic) int64 { return 1 }
	for _, script := range []string{
		releaseAndTell, releaseTellAndReturnNothing,
		`return redis.call('publish', 'a', '\0\r\n\255')`,
		`return {redis.call('PUBLISH', KEYS[1], ARGV[1]), redis.pcall('publish', 1, 1e15), redis.call('publish', 0.1, -0.5)}`,
		`redis.call('publish', 'a')`,
		`return redis.pcall('publish', 'a', 'b', 'c')`,
		`redis.call('publish', 'a', true)`,
		`redis.call('publish', 'a', 'b') redis.call('nope')`,
		`redis.call('set', KEYS[1], 'x', 'PX', 500000) redis.call('publish', 'a', redis.call('get', KEYS[1])) return redis.call('pttl', KEYS[1]) > 400000`,
	} {
		for _, start := range []string{"tok", "other"} {
			command := []string{"EVAL", script, "1", "k", "tok", "ch"}
			real := conn.Do([]string{"SET", "k", start, "PX", "100000"}, command, []string{"PUBLISH", "end", ""})[1]
			var heard []string
			for {
				parts := strings.SplitAfterN(ear.Next(), "\r\n", 6) // *4, $8, pmessage, $1, *, …
				if strings.HasPrefix(parts[5], "$3\r\nend\r\n") {
					break
				}
				heard = append(heard, parts[5])
			}
			m := held(redlock.Text, start, 100_000)
			var c Command
			ours, said := m.runLock(t, e, &c, 2, command...), []string(nil)
			for _, p := range c.Publications() {
				said = append(said, string(resp.AppendBulk(resp.AppendBulk(nil, p.Channel), p.Payload)))
			}
			if refused := strings.Contains(ours, "redlock-proxy"); refused && strings.Contains(script, "nope") {
				continue
			}
			same := func(ours, real string) bool { return ours == server.Reconcile(ours, real) }
			if !same(ours, real) || !slices.EqualFunc(said, heard, same) {
				t.Errorf("%s on %s:\nreal %q and %q\nours %q and %q", script, start, real, heard, ours, said)
			}
		}
	}
}
