package property

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"pgregory.net/rapid"

	"redlock-proxy/internal/testenv/expected"
)

// Expiries start at an hour and lie 5 % apart, and a sequence uses each at most
// once. So no key expires by itself, and no comparison depends on the speed of the machine.
const (
	expiryCount     = 64
	expiryRatio     = 1.05
	expiryTolerance = 0.02
)

// run is one sequence on the proxies and the reference.
type run struct {
	*servers
	*session     // the current one
	sessions     [proxyCount]*session
	t            *rapid.T
	keys         []string
	usedExpiries map[int]bool
	log          []string
}

// newRun uses new key names, so that no earlier sequence can affect this one.
func (s *servers) newRun(t *rapid.T, l layout, protocol string) *run {
	r := &run{servers: s, t: t, usedExpiries: map[int]bool{}}
	s.runs++
	for i := range keyCount {
		r.keys = append(r.keys, fmt.Sprintf(l.keys[i], s.runs))
	}
	connect := func(addr string) *client {
		c := dial(t, addr)
		if hello := c.do("HELLO", protocol); hello.failed() {
			t.Fatalf("HELLO: %v", hello)
		}
		return c
	}
	for i, addr := range s.proxyAddrs {
		r.sessions[i] = &session{index: i, proxy: connect(addr), redis: connect(s.redisAddr)}
	}
	r.use(0)
	for _, c := range []*client{r.proxy, r.redis} {
		t.Cleanup(func() { c.do(append([]string{"DEL"}, r.keys...)...) })
	}
	return r
}

func (r *run) logf(format string, args ...any) {
	r.t.Helper()
	r.t.Logf(format, args...)
	r.log = append(r.log, fmt.Sprintf(format, args...))
}

// fail keeps the log of the first failure. rapid prints only that of a replay, which passes if
// the difference depends on timing.
func (r *run) fail(reason string) {
	if r.firstFailure == "" {
		r.firstFailure = strings.Join(r.log, "\n")
	}
	r.t.Fatal(reason)
}

func (r *run) text(w word) string {
	switch w.kind {
	case "":
		return w.text
	case "key":
		return r.keys[w.n]
	}
	for r.usedExpiries[w.n] {
		w.n++
	}
	r.usedExpiries[w.n] = true
	n := int64(3600 * math.Pow(expiryRatio, float64(w.n)))
	if strings.HasPrefix(w.kind, "unix") {
		n += time.Now().Unix()
	}
	if strings.HasSuffix(w.kind, "millis") {
		n *= 1000
	}
	return strconv.FormatInt(n, 10)
}

func (r *run) render(commands []command) [][]string {
	all := make([][]string, len(commands))
	for i, c := range commands {
		for _, w := range c {
			all[i] = append(all[i], r.text(w))
		}
	}
	return all
}

func (r *run) step(s step, via route) {
	r.use(via.sender)
	switch s.mode {
	case pipeline:
		r.pipeline(s)
	case transaction:
		r.atomic(s, slices.Concat([][]string{{"MULTI"}}, r.render(s.commands), [][]string{{"EXEC"}}))
	case expiry:
		r.expire(r.keys[0])
	case script:
		r.atomic(s, [][]string{r.script(s)})
	}
	r.use(via.reader)
	r.compareContents(r.writtenKeys(s))
}

func (r *run) writtenKeys(s step) (keys []string) {
	for i, key := range r.keys {
		writes := func(c command) bool { return r.writes[c.name()] && slices.Contains(c, word{kind: "key", n: i}) }
		if slices.ContainsFunc(s.commands, writes) {
			keys = append(keys, key)
		}
	}
	return keys
}

func (r *run) onRedis(commands ...[]string) []reply {
	replies := r.redis.pipeline(commands)
	r.watches.observe(r.redis, commands[len(commands)-1])
	r.sessions[other(r.index)].watches.refresh(r.redis)
	return replies
}

func (r *run) pipeline(s step) {
	commands := r.render(s.commands)
	replies := r.send(commands)
	r.logf("proxy %d: %q -> %v", r.index, abbreviateAll(commands), replies)
	for i, got := range replies {
		r.compare(s.commands[i].name(), got, r.onRedis(commands[i])[0])
		r.count(s.commands[i], pipeline, got)
	}
}

// atomic sends a transaction or a script. The last reply holds those of the step's commands.
func (r *run) atomic(s step, commands [][]string) {
	last := len(commands) - 1
	got := r.send(commands)
	r.logf("proxy %d: %q -> %v", r.index, abbreviateAll(commands), got[last])
	r.compareAtomic(s, commands, got)
}

// compareAtomic runs a transaction or a script on Redis, and compares the replies with those of the proxy.
func (r *run) compareAtomic(s step, commands [][]string, got []reply) {
	last := len(commands) - 1
	if s.mode == transaction && got[last].items != nil {
		switch {
		case !r.watches.changed:
			r.onRedis([]string{"UNWATCH"}) // see watches
		case r.watches.expiryRevertedElsewhere() && !r.consensus:
			r.attribute(expected.RevertedWatch)
			r.onRedis([]string{"UNWATCH"})
		}
	}
	want := r.onRedis(commands...)
	for i := range last {
		r.compare("MULTI", got[i], want[i])
	}
	gotEach, wantEach := got[last].items, want[last].items
	if s.mode == script && len(s.commands) == 1 && !s.silent {
		gotEach, wantEach = got, want
	}
	if len(gotEach) != len(s.commands) || len(wantEach) != len(s.commands) {
		r.compare(commands[last][0], got[last], want[last])
		return
	}
	for i, c := range s.commands {
		r.compare(c.name(), gotEach[i], wantEach[i])
		r.count(c, s.mode, gotEach[i])
	}
}

// script returns the EVAL or EVALSHA command for a step.
func (r *run) script(s step) []string {
	var keys, argv, calls []string
	for _, c := range s.commands {
		args := []string{"'" + c.name() + "'"}
		for _, w := range c[1:] {
			table, values := "ARGV", &argv
			if w.kind == "key" {
				table, values = "KEYS", &keys
			}
			text := r.text(w)
			if !slices.Contains(*values, text) {
				*values = append(*values, text)
			}
			args = append(args, fmt.Sprintf("%s[%d]", table, slices.Index(*values, text)+1))
		}
		calls = append(calls, s.call+"("+strings.Join(args, ",")+")")
	}
	body := "return " + calls[0]
	if len(calls) > 1 {
		body = "return {" + strings.Join(calls, ", ") + "}"
	}
	if s.silent {
		body = strings.Join(calls, " ")
	}
	if s.guarded && len(keys) > 0 {
		body = "if " + s.call + "('GET',KEYS[1]) == 'a' then " + body + " end return {err='SKIPPED by the guard'}"
	}
	if strings.HasPrefix(s.eval, "EVALSHA") {
		r.logf("SCRIPT LOAD %q", body)
		sha := r.redis.do("SCRIPT", "LOAD", body)
		r.compare("SCRIPT", r.proxy.do("SCRIPT", "LOAD", body), sha)
		body = sha.text
	}
	return slices.Concat([]string{s.eval, body, strconv.Itoa(len(keys))}, keys, argv)
}

func (r *run) compare(name string, got, want reply) {
	if !r.same(name, got, want) {
		r.logf("%s: the proxy replied %v, Redis %v", name, got, want)
		r.fail("the replies differ") // rapid shrinks only while this text stays the same
	}
}

// readers return the whole value of each type; the key is their first argument.
var readers = map[string][]string{
	"none": {"GET"}, "string": {"GET"}, "hash": {"HGETALL"}, "set": {"SMEMBERS"},
	"list": {"LRANGE", "0", "-1"}, "zset": {"ZRANGE", "0", "-1", "WITHSCORES"},
}

// compareContents runs after every write, because a command can reply correctly
// and store the wrong value, which a later write would hide.
func (r *run) compareContents(keys []string) {
	var types, reads [][]string
	for _, key := range keys {
		types = append(types, []string{"TYPE", key})
	}
	for i, kind := range r.redis.pipeline(types) {
		reads = append(reads, slices.Insert(slices.Clone(readers[kind.text]), 1, keys[i]))
		if kind.text != "none" {
			reads = append(reads, []string{"PTTL", keys[i]})
		}
	}
	got, want := r.proxy.pipeline(reads), r.redis.pipeline(reads)
	for i, args := range reads {
		if !r.same(args[0], got[i], want[i]) {
			r.logf("%q afterwards: proxy %d has %v, Redis %v", args, r.index, got[i], want[i])
			r.fail("the contents differ")
		}
	}
}
