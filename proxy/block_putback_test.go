package proxy

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters"
)

// registerStep is how long each operation of the register takes in withSlowRegister.
const registerStep = 50 * time.Millisecond

// slowStart delays the goroutines that the register starts.
type slowStart struct{ redlock.Clock }

func (c slowStart) AfterFunc(d time.Duration, f func()) {
	if d == 0 {
		d = registerStep
	}
	c.Clock.AfterFunc(d, f)
}

func withSlowRegister(t *testing.T, f func(t *testing.T, s *Server, other unifiedClient)) {
	synctest.Test(t, func(t *testing.T) {
		locks, err := masters.Open(masters.Config{Embedded: 3, Clock: slowStart{redlock.SystemClock()}, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(locks.Close)
		t.Cleanup(func() { time.Sleep(2 * lookAgain) })
		s, _ := newTestServer(t, func(cfg *Config) { cfg.Locks = locks })
		f(t, s, unifiedClient{newKeeper(t, s)})
	})
}

// pushUntilPopped pushes through a second proxy, whose notifications embedded masters do not carry.
// It returns in the middle of the pop that follows the first poll of a client blocked at a time.
func pushUntilPopped(t *testing.T, s *Server, blocked time.Time, push string) {
	time.Sleep(lookAgain / 2)
	unifiedClient{newKeeper(t, secondProxy(t, s))}.do(push)
	time.Sleep(time.Until(blocked.Add(registerStep + lookAgain + registerStep/2)))
}

func flat(reply string) string { return strings.Join(strings.Fields(reply), " ") }

func TestElementOfAClientThatLeavesIsPutBack(t *testing.T) {
	const (
		list   = `EVAL "return {redis.call('lrange',KEYS[1],0,-1), redis.call('ttl',KEYS[1])}" 1 q`
		sorted = `EVAL "return {redis.call('zrange',KEYS[1],0,-1,'withscores'), redis.call('ttl',KEYS[1])}" 1 q`
	)
	expiring := func(push string) string {
		return `EVAL "redis.call(` + push + `) return redis.call('expire',KEYS[1],600)" 1 q`
	}
	for name, tt := range map[string]struct{ pop, push, meanwhile, read, want string }{
		"head":           {"BLPOP q 0", "RPUSH q a b", "", list, "*2 *2 $1 a $1 b :-1"},
		"tail":           {"BRPOP q 0", "RPUSH q a b", "", list, "*2 *2 $1 a $1 b :-1"},
		"expiry":         {"BLPOP q 0", expiring("'rpush',KEYS[1],'a'"), "", list, "*2 *1 $1 a :598"},
		"newer expiry":   {"BLPOP q 0", expiring("'rpush',KEYS[1],'a','b'"), "EXPIRE q 60", list, "*2 *2 $1 a $1 b :59"},
		"score":          {"BZPOPMIN q 0", expiring("'zadd',KEYS[1],0.1,'a'"), "", sorted, "*2 *2 $1 a $3 0.1 :598"},
		"infinite score": {"BZPOPMAX q 0", "ZADD q inf a", "", sorted, "*2 *2 $1 a $3 inf :-1"},
		"newer score":    {"BZPOPMIN q 0", "ZADD q 1 a", "ZADD q 2 a", sorted, "*2 *2 $1 a $1 2 :-1"},
		"another type":   {"BLPOP q 0", "RPUSH q a", "INCR q", "GET q", "$1 1"},
		"move":           {"BLMOVE q {q}2 LEFT LEFT 0", "RPUSH q a", "", "EXISTS q {q}2", ":1"},
	} {
		t.Run(name, func(t *testing.T) {
			withSlowRegister(t, func(t *testing.T, s *Server, other unifiedClient) {
				began, waiter := time.Now(), blockedOn(t, s, tt.pop)
				pushUntilPopped(t, s, began, tt.push)
				_ = waiter.Close()
				if tt.meanwhile != "" {
					other.do(tt.meanwhile)
				}
				time.Sleep(lookAgain)
				if got := flat(other.do(tt.read)); got != tt.want {
					t.Errorf("got %q, want %q", got, tt.want)
				}
			})
		})
	}
}

// A client that closes at once gets what Redis would have written to it.
func TestFirstAttemptIsUndoneOnlyForAClientThatWaited(t *testing.T) {
	for stays, want := range map[time.Duration]string{0: ":0", registerStep - time.Millisecond: ":1"} {
		withSlowRegister(t, func(t *testing.T, s *Server, other unifiedClient) {
			other.do("RPUSH q a")
			c := newKeeper(t, s)
			c.send("BLPOP q 0")
			time.Sleep(stays)
			_ = c.Close()
			time.Sleep(lookAgain)
			other.say("LLEN q", want)
		})
	}
}

func TestKilledClientsElementGoesToTheNext(t *testing.T) {
	withSlowRegister(t, func(t *testing.T, s *Server, other unifiedClient) {
		began := time.Now()
		blockedOn(t, s, "BLPOP q 0")
		first := s.list()
		next := blockedOn(t, s, "BLPOP q 0")
		pushUntilPopped(t, s, began, "RPUSH q a")
		for _, session := range first {
			if session.pipeline.State().Pending > 0 {
				session.pipeline.Kill()
			}
		}
		next.expect("*2 $1 q $1 a")
		other.say("LLEN q", ":0")
	})
}

func TestElementInItsLastMomentIsNotPutBackForGood(t *testing.T) {
	for ttl := 40; ttl <= 120; ttl++ {
		withSlowRegister(t, func(t *testing.T, s *Server, other unifiedClient) {
			other.do(fmt.Sprintf(`EVAL "redis.call('rpush',KEYS[1],'a') redis.call('pexpire',KEYS[1],%d)" 1 q`, ttl))
			c := newKeeper(t, s)
			c.send("BLPOP q 0")
			time.Sleep(registerStep - time.Millisecond)
			_ = c.Close()
			time.Sleep(lookAgain)
			other.say("TTL q", ":-2")
		})
	}
}

func TestOnlyAnAwaitedKeyOutlivesItsTTL(t *testing.T) {
	const push = `EVAL "redis.call('rpush',KEYS[1],'a','b') redis.call('pexpire',KEYS[1],1000) redis.call('rename',KEYS[1],KEYS[2])" 2 {q}new q`
	for waiter, want := range map[string]string{"BLPOP q 0": ":10", "BLPOP other 0": ":1", "BZPOPMIN q 0": ":1"} {
		withSlowRegister(t, func(t *testing.T, s *Server, other unifiedClient) {
			blockedOn(t, s, waiter)
			time.Sleep(lookAgain / 2)
			other.do(push)
			other.say("TTL q", want)
		})
	}
}

func TestScriptSignalsExactlyWhenItPushes(t *testing.T) {
	const (
		signal = `redis.call('del',KEYS[2]) redis.call('lpush',KEYS[2],1) redis.call('pexpire',KEYS[2],1000) `
		reset  = `EVAL "` + signal + `return redis.call('del',KEYS[1])" 2 lock list`
		either = `EVAL "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('pexpire',KEYS[1],9000) end ` + signal + `return 0" 2 lock list `
	)
	for name, tt := range map[string]struct {
		held         bool
		script, want string
	}{
		"reset of a held lock":     {true, reset, ":1"},
		"reset of a free lock":     {false, reset, ":1"},
		"write without a push":     {true, either + "mine", ":0"},
		"push without a write":     {true, either + "other", ":1"},
		"push that is then undone": {true, `EVAL "` + signal + `redis.call('del',KEYS[2]) return redis.call('del',KEYS[1])" 2 lock list`, ":0"},
	} {
		t.Run(name, func(t *testing.T) {
			withUnified(t, 0, func(_ *testing.T, a, b unifiedClient) {
				if tt.held {
					a.say("SET lock mine NX PX 9000", "+OK")
				}
				a.do(tt.script)
				b.say("LLEN list", tt.want)
			})
		})
	}
}
