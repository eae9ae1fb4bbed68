package masters

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/membership"
)

// traceServer is a real server whose scripts read the time from a key. That time is in the future,
// so traces expire only when a test advances it, however slow the machine is.
type traceServer struct {
	t *testing.T
	testClient
	dialect *codec.Dialect
	now     int64 // milliseconds
}

const (
	dayMillis = 24 * hourMillis
	timely    = 48 * time.Hour // a Deadline that is later than any time of a traceServer
)

var oddTracePrefix = membership.OwnKey(oddQuorum, codec.TracePrefix)

func startTraceServer(t *testing.T) *traceServer {
	s := &traceServer{t: t, testClient: clientOf(t, realredis.Run(t))}
	var shas []string
	for _, script := range codec.Scripts(oddQuorum) {
		script = strings.ReplaceAll(script, "call('TIME')", "call('HMGET', 'clock', 'seconds', 'micros')")
		shas = append(shas, s.must("SCRIPT", "LOAD", script))
	}
	s.dialect = &codec.Dialect{Swap: shas[0], Canonical: shas[1], Acquire: shas[2], Register: shas[3]}
	s.reset()
	return s
}

// must runs a command that has to succeed, and formats its reply.
func (s *traceServer) must(args ...string) string {
	s.t.Helper()
	reply, err := do(s.t, s.testClient, args...).ToAny()
	if err != nil {
		s.t.Fatalf("%.80q: %v", args, err)
	}
	return fmt.Sprint(reply)
}

// reset leaves only a membership record, and sets the time to the start of a trace period in about an hour.
func (s *traceServer) reset() {
	s.must("FLUSHALL")
	s.must("SET", membership.RecordKey(oddQuorum), "")
	period := redlock.TracePeriod.Milliseconds()
	s.setTime((time.Now().UnixMilli() + hourMillis) / period * period)
}

// setTime also removes the traces that have expired by then.
func (s *traceServer) setTime(now int64) {
	const expire = `for _, key in ipairs(redis.call('KEYS', '*:trace:*')) do
		local ends = redis.call('PEXPIRETIME', key)
		if ends < 0 then return redis.error_reply('no expiry: ' .. key) end
		if ends <= tonumber(ARGV[1]) then redis.call('DEL', key) end
	end return 0`
	s.now = now
	s.must("HSET", "clock", "seconds", fmt.Sprint(now/1000), "micros", fmt.Sprint(now%1000*1000))
	s.must("EVAL", expire, "0", fmt.Sprint(now))
}

// run executes one call in the form that it needs, or several in one script.
func (s *traceServer) run(calls ...*redlock.Call) (answers []redlock.Answer) {
	s.t.Helper()
	if len(calls) == 1 {
		return append(answers, exchange(s.t, s.testClient, s.dialect, calls[0]))
	}
	e := encoderNow()
	e.Combined(calls, s.dialect)
	codec.DecodeCombined(calls, say(s.t, s.testClient, &e), func(a redlock.Answer) { answers = append(answers, a) })
	return answers
}

// lockCommands store a string lock.
func lockCommands(key, token string, id redlock.GrantID, expiry int64) [][]string {
	commands := [][]string{{"SET", key, token, "PXAT", fmt.Sprint(expiry)}}
	if id != 0 {
		commands = append(commands, []string{"SET", codec.CompanionKey(oddQuorum, key), fmt.Sprint(id), "PXAT", fmt.Sprint(expiry)})
	}
	return commands
}

// grant stores the copy that a delete names.
func (s *traceServer) grant(c *redlock.Call) {
	doAll(s.t, s.testClient, lockCommands(string(c.Table.Key), string(c.Table.Token), c.Table.ID, s.now+10*dayMillis)...)
}

func tracedDelete(key string, id redlock.GrantID, op redlock.TraceOp, by redlock.Tracer) *redlock.Call {
	table := unlockSwap(key, "token")
	table.ID = id
	return &redlock.Call{Table: &table, TraceOp: op, Tracer: &by, Deadline: timely}
}

// traceOnly returns a call with GiveTrace or ConfirmTrace.
func traceOnly(key string, id redlock.GrantID, op redlock.TraceOp, by redlock.Tracer) *redlock.Call {
	return &redlock.Call{Table: &redlock.Swap{Key: []byte(key), ID: id}, TraceOp: op, Tracer: &by, Deadline: timely}
}
