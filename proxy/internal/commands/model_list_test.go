package commands

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
)

// Scripts that wake up waiters through the list KEYS[2], "sig", in words of our
// own. ARGV are the token and the TTL.
const (
	// signal is all that the model does to a list. Any other push needs the register.
	signal        = ` redis.call('del', KEYS[2]) redis.call('lpush', KEYS[2], 1) redis.call('pexpire', KEYS[2], 1000) `
	signalRelease = `if redis.call('get', KEYS[1]) == ARGV[1] then` + signal + `return redis.call('del', KEYS[1]) end return 0`
	signalReset   = `redis.call('unlink', KEYS[2]) redis.call('rpush', KEYS[2], 1) redis.call('expire', KEYS[2], 1) return redis.call('del', KEYS[1])`

	storingRelease = `if redis.call('get', KEYS[1]) == ARGV[1] then
		redis.call('del', KEYS[2]) redis.call('rpush', KEYS[2], 'go') redis.call('pexpire', KEYS[2], 900)
		return redis.call('del', KEYS[1])
	end return 0`
	storingReset = `redis.call('unlink', KEYS[2]) redis.call('lpush', KEYS[2], 1, 2) redis.call('expire', KEYS[2], 1) return redis.call('del', KEYS[1])`
)

// listScripts are such scripts, and what else may be done to a list.
func listScripts() (cases []scriptCase) {
	for _, text := range []string{
		signalRelease, signalReset, storingRelease, storingReset,
		// the lock first
		`if redis.call('get', KEYS[1]) ~= ARGV[1] then return 1 end redis.call('del', KEYS[1]) redis.call('del', KEYS[2]) redis.call('lpush', KEYS[2], 1) redis.call('pexpire', KEYS[2], ARGV[2]) return 0`,
		// no DEL, no expiry
		`if redis.call('get', KEYS[1]) == ARGV[1] then redis.call('lpush', KEYS[2], 1) return redis.call('del', KEYS[1]) end return 0`,
		// the expiry first, conditions on it
		`redis.call('pexpire', KEYS[2], 500) redis.call('rpush', KEYS[2], 'x') redis.call('expire', KEYS[2], 5, 'NX') redis.call('expireat', KEYS[2], 1, 'XX') return redis.call('del', KEYS[1])`,
		// both in one DEL
		`if redis.call('get', KEYS[1]) == ARGV[1] then redis.call('del', KEYS[2], KEYS[1]) redis.call('lpush', KEYS[2], 1) return 'freed' end`,
		// what does not depend on what was there before
		`if redis.call('get', KEYS[1]) ~= ARGV[1] then return false end redis.call('del', KEYS[2])
		 return {redis.call('pexpire', KEYS[2], 5), redis.call('lpush', KEYS[2], 'a', 'b'), redis.call('rpush', KEYS[2], 'c'), redis.call('pexpire', KEYS[2], 5000),
		   redis.call('del', KEYS[2], KEYS[1]), redis.call('del', KEYS[2]), redis.call('lpush', KEYS[2], 'd')}`,
		`redis.call('lpush', KEYS[2], 'x') local n = redis.call('pexpire', KEYS[2], 100) if n == 1 then return redis.call('del', KEYS[1]) end return n`,
		`redis.call('lpush', KEYS[2], 'x') local n = redis.call('expire', KEYS[2], 0) return {n, redis.call('rpush', KEYS[2], 'y'), redis.call('exists', KEYS[1])}`,
		`redis.call('expire', KEYS[2], -1) return {redis.call('rpush', KEYS[2], 'y'), redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2])}`,
		// it is a number, whatever list there was
		`local n = redis.call('lpush', KEYS[2], 'x') if n then redis.call('pexpire', KEYS[1], ARGV[2]) end return {type(n), n == 'x', n == nil}`,
		`assert(redis.call('lpush', KEYS[2], 'x')) local t = {redis.call('del', KEYS[2])} return redis.call('del', KEYS[1]) + #t`,
		// pushed to in one branch, deleted in another
		`redis.call('del', KEYS[2]) if redis.call('get', KEYS[1]) == ARGV[1] then redis.call('lpush', KEYS[2], 1) return redis.call('del', KEYS[1]) end return 0`,
		`if redis.call('exists', KEYS[1]) == 0 then redis.call('del', KEYS[2]) return 0 end redis.call('lpush', KEYS[2], 1) return redis.call('del', KEYS[1])`,
		// what it needs to know is in the lock
		`local v = redis.call('get', KEYS[1]) if v and string.sub(v, 1, 3) == ARGV[1] then redis.call('del', KEYS[2]) redis.call('lpush', KEYS[2], v) return redis.call('del', KEYS[1]) end return v`,
		`redis.call('del', KEYS[2]) local v = redis.call('get', KEYS[1]) if v and #v == 3 then redis.call('lpush', KEYS[2], v) return redis.call('del', KEYS[1]) end return v`,
		`if redis.call('get', KEYS[1]) ~= ARGV[1] then return 1 elseif redis.call('ttl', KEYS[1]) < 0 then return 2 end redis.call('lpush', KEYS[2], 1) return redis.call('expire', KEYS[1], 50)`,
		// errors
		`redis.call('del', KEYS[2]) redis.call('lpush', KEYS[2])`,
		`redis.call('lpush', KEYS[2], 1) redis.call('del', KEYS[1]) redis.call('pexpire', KEYS[2], 'soon')`,
		`local e = redis.pcall('pexpire', KEYS[2], 'soon') redis.call('lpush', KEYS[2], 1) return {e, redis.call('del', KEYS[1])}`,
		`local ok = pcall(function() redis.call('lpush', KEYS[2], 1) error('x') end) if not ok then return redis.call('del', KEYS[1]) end`,
		// a second lock, and lists by other names
		`if redis.call('get', KEYS[1]) == ARGV[1] and redis.call('get', 'second') == '2' then redis.call('lpush', KEYS[2], 1) return redis.call('del', KEYS[1], 'second') end return 0`,
		`for i = 1, 5 do redis.call('del', KEYS[2] .. i) redis.call('lpush', KEYS[2] .. i, i) redis.call('expire', KEYS[2] .. i, 1) end return redis.call('del', KEYS[1])`,
	} {
		for _, text := range []string{text, "redis.call('del', KEYS[2]) " + text} { // the model pushes only to an empty list
			cases = append(cases, scriptCase{letExpire(text), []string{"k", "sig"}, []string{"tok", "30000"}})
		}
	}
	return cases
}

// letExpire is a script that in the end gives the list the expiry of a signal.
func letExpire(text string) string {
	return "local r = (function()\n" + text + "\nend)() redis.call('pexpire', KEYS[2], 1000) return r"
}

// listSetups are what the list may be before the script.
var listSetups = [][][]string{
	{{"DEL", "sig"}},
	{{"DEL", "sig"}, {"RPUSH", "sig", "a", "b", "c"}, {"PEXPIRE", "sig", "90000"}},
	{{"DEL", "sig"}, {"RPUSH", "sig", "a"}},
}

// compareLists runs scripts on every state of lock and list. Whatever the list was, the reply and
// the lock must be as in Redis. It returns how many runs the model served, and how many needed keys.
func compareLists(t *testing.T, conn *realredis.Conn, proto int, cases []scriptCase) (onModel, onKeys int) {
	t.Helper()
	for _, list := range listSetups {
		for _, c := range runScripts(t, conn, proto, cases, list) {
			if strings.HasPrefix(c.ours.reply, "-ERR redlock-proxy: this script ") {
				onKeys++
				c.ours = c.runOnKeys(t, list)
				c.real.reply = c.server.Reconcile(c.ours.reply, c.real.reply)
			} else {
				onModel++
			}
			if !sameScriptReply(c.ours.reply, c.real.reply) || !sameAfterScript(c) {
				t.Errorf("RESP%d on %s after %q: %q\nreal %+v\nours %+v", proto, c.start.name, list, c.args, c.real, c.ours)
			}
		}
	}
	t.Logf("RESP%d: %d runs on the model, %d on keys", proto, onModel, onKeys)
	return onModel, onKeys
}

// runOnKeys is the command in the register, after some other commands.
func (c *comparison) runOnKeys(t *testing.T, after [][]string) result {
	s := newStored("k")
	s.env.Scripts = comparedScripts
	keys := scoped(keyspace.New(s.group, nil))
	var replies []string
	for _, args := range slices.Concat(c.start.setup(), after, [][]string{c.args, {"TYPE", "k"}, {"PTTL", "k"}, {"GET", "k"}}) {
		var cmd Command
		if errText := s.env.Parse(&cmd, words(args), 0); errText != "" && !cmd.NeedsKeys() {
			t.Fatalf("%q: %s", args, errText)
		}
		replies = append(replies, string(cmd.RunOn(keys, c.proto).Reply))
	}
	return realResult(replies[len(replies)-4:])
}

func TestScriptsThatPushAreLikeRealRedis(t *testing.T) {
	addr := realredis.Run(t).Addr
	for _, proto := range []int{2, 3} {
		if onModel, onKeys := compareLists(t, realredis.Dial(t, addr, proto), proto, listScripts()); onModel < onKeys/3 {
			t.Errorf("RESP%d: nearly all runs need keys", proto)
		}
	}
}

// randomListScripts push to the list, first or last, and use it in every way,
// allowed or not.
func randomListScripts(seed uint64, n int) (cases []scriptCase) {
	const push = "redis.call('lpush', KEYS[2], 1)\n"
	w := &writer{Rand: rand.New(rand.NewPCG(seed, 1))}
	for i := range n {
		body := ""
		for range 2 + w.IntN(4) {
			body += w.listStatement() + "\n"
		}
		if w.IntN(2) == 0 {
			body = push + body
		} else { // and never return before: a key that nobody pushes to is a lock
			body = strings.ReplaceAll(body, "return ", "local n = ") + push
		}
		body += "return " + w.pick("0", w.listLock(), w.list())
		if i%3 != 0 {
			body = onlySignals.Replace(body)
		}
		cases = append(cases, scriptCase{letExpire(body), []string{"k", "sig"}, []string{"tok", "30000"}})
	}
	return cases
}

// pushToEmpty is an expression for the only push that the model serves.
const pushToEmpty = `(redis.call('del', KEYS[2]) and redis.call('lpush', KEYS[2], 1))`

// onlySignals turns the pushes and expiries of a random script into those of a signal.
var onlySignals = strings.NewReplacer(
	`redis.call('lpush', KEYS[2], 1)`, "assert"+pushToEmpty, `redis.call('rpush', KEYS[2], ARGV[1], 'x')`, "assert"+pushToEmpty,
	`KEYS[2], 7000)`, `KEYS[2], 1000)`, `KEYS[2], 0)`, `KEYS[2], 1)`, `KEYS[2], 9, 'GT')`, `KEYS[2], 1)`,
)

func (w *writer) list() string {
	return w.pick(`redis.call('del', KEYS[2])`, `redis.call('del', KEYS[2], KEYS[1])`, `redis.call('lpush', KEYS[2], 1)`, `redis.call('rpush', KEYS[2], ARGV[1], 'x')`,
		`redis.call('pexpire', KEYS[2], 7000)`, `redis.call('expire', KEYS[2], 0)`, `redis.call('expire', KEYS[2], 9, 'GT')`, `redis.call('exists', KEYS[2])`)
}

func (w *writer) listLock() string {
	return w.pick(`redis.call('del', KEYS[1])`, `redis.call('set', KEYS[1], ARGV[1], 'PX', ARGV[2])`, `redis.call('set', KEYS[1], 'new', 'NX', 'EX', 9)`,
		`redis.call('setnx', KEYS[1], 'other')`, `redis.call('pexpire', KEYS[1], 60000)`, `redis.call('get', KEYS[1])`, `redis.call('getdel', KEYS[1])`)
}

func (w *writer) listStatement() string {
	switch w.IntN(6) {
	case 0:
		return fmt.Sprintf("if %s == %s then return %s end", w.listLock(), w.pick("ARGV[1]", "1", "'tok:more'"), w.list())
	case 1:
		return "local n = " + w.list()
	case 2:
		return fmt.Sprintf("if redis.call('get', KEYS[1]) == ARGV[1] then %s %s end", w.list(), w.pick(w.list(), w.listLock()))
	case 3:
		return fmt.Sprintf("if %s == %s then %s end", w.list(), w.pick("0", "1", "2"), w.listLock())
	case 4:
		return w.listLock()
	}
	return w.list()
}

func TestRandomScriptsThatPushAreLikeRealRedis(t *testing.T) {
	conn := realredis.Dial(t, realredis.Run(t).Addr, 2)
	if onModel, onKeys := compareLists(t, conn, 2, randomListScripts(1, 600)); onModel < onKeys/3 {
		t.Error("nearly all runs need keys")
	}
}

func TestListsThatAreOnlyWrittenTakeNoPartInTheSwap(t *testing.T) {
	e := testEnv()
	for _, tt := range []struct {
		name, text, want string
		kind             Kind
	}{
		{"release", signalRelease, "k tok: absent keep, mine delete, other keep, wrong keep", KindRelease},
		{"reset", signalReset, "k -: absent keep, mine keep, other delete, wrong delete", KindDelete},
		{"deleted first", `redis.call('del', KEYS[2]) if redis.call('get', KEYS[1]) == ARGV[1] then redis.call('lpush', KEYS[2], 1) redis.call('expire', KEYS[2], 1) redis.call('del', KEYS[1]) end`,
			"k tok: absent keep, mine delete, other keep, wrong keep", KindRelease},
		{"pushed to by the last case only", `if redis.call('exists', KEYS[1]) == 0 then redis.call('del', KEYS[2]) return end
			if redis.call('get', KEYS[1]) == ARGV[1] then` + signal + `redis.call('pexpire', KEYS[1], ARGV[2]) end`,
			"k tok: absent keep, mine expire 30000, other keep, wrong keep", KindExtend},
	} {
		var c Command
		if errText := e.Parse(&c, words([]string{"EVAL", tt.text, "2", "k", "sig", "tok", "30000"}), 0); errText != "" {
			t.Errorf("%s: %s", tt.name, errText)
			continue
		}
		if got := show(&c.Swaps[0]); got != tt.want || c.Kind != tt.kind || c.MayLearn || len(c.Swaps[0].And) > 0 {
			t.Errorf("%s: %s, may learn %v, %d more keys\n got %s\nwant %s", tt.name, c.Kind, c.MayLearn, len(c.Swaps[0].And), got, tt.want)
		}
	}
}

// signalToListI signals the list whose name ends with the variable i.
const signalToListI = ` redis.call('del', 'sig' .. i) redis.call('lpush', 'sig' .. i, 1) redis.call('expire', 'sig' .. i, 1) `

func TestListsAreRefusedWhereOneCouldTell(t *testing.T) {
	const reply = " returns for a list, which depends on the list's contents; a script on string locks can use a list only to wake waiters; nothing was changed"
	const other = `pushes to "sig" and uses it in commands other than DEL and EXPIRE; a script on string locks`
	const stores = `stores elements in "sig"; a script on string locks`
	const push = ` redis.call('del', 'sig') redis.call('lpush', 'sig', 1) `
	e := testEnv()
	e.Reserved = "redlock:"
	for _, tt := range []struct{ text, want string }{
		// as a string
		{push + `return redis.call('get', 'sig')`, other},
		{`redis.call('get', 'sig')` + push, other},
		{`redis.call('set', 'sig', 'x', 'PX', 5) redis.call('rpush', 'sig', 1)`, other},
		{`if redis.call('exists', 'k', 'sig') == 0 then` + push + `end`, other},
		{push + `redis.call('ttl', 'sig')`, other},
		{push + `redis.pcall('type', 'sig')`, other},
		{push + `redis.call('persist', 'sig')`, other},
		{push + `redis.call('mget', 'k', 'sig')`, other},
		{`if redis.call('get', 'k') == 'tok' then` + push + `else redis.call('get', 'sig') end`, other},
		{`redis.call('del', KEYS[1]) redis.call('lpush', KEYS[1], 1) return redis.call('del', KEYS[1]) .. redis.call('get', KEYS[1])`, `pushes to "k" and uses it`},
		// pushes that are no signal
		{`redis.call('del', 'k') return redis.call('lpush', 'sig', 1)`, stores},
		{`redis.call('del', 'k') return {redis.call('rpush', 'sig', 1)}`, stores},
		{`if redis.call('get', 'k') == 'tok' then redis.call('del', 'k') return redis.call('lpush', 'sig', 1) end`, stores},
		{`redis.call('del', 'k', 'sig') redis.call('lpush', 'sig', 2) redis.call('expire', 'sig', 1)`, stores},
		{`redis.call('del', 'k', 'sig') redis.call('lpush', 'sig', 1, 1) redis.call('expire', 'sig', 1)`, stores},
		{push + `redis.call('expire', 'sig', 1) redis.call('lpush', 'sig', 1) return redis.call('del', 'k')`, stores},
		{push + `redis.call('expire', 'sig', 5) return redis.call('del', 'k')`, stores},
		{push + `redis.call('expire', 'sig', 1, 'XX') return redis.call('del', 'k')`, stores},
		{`redis.call('get', 'k')` + push + `return redis.call('pexpire', 'sig', 1000, 'GT')`, stores},
		// replies that depend on what was there
		{`local n = redis.call('unlink', 'sig', 'k')` + push + `redis.call('expire', 'sig', 1) return n`, "uses what UNLINK" + reply},
		{`if redis.call('del', 'sig') == 1 then redis.call('del', 'k') end` + push, "uses what DEL" + reply},
		{`redis.call('get', 'k') local n = redis.call('pexpire', 'sig', 1000)` + push + `return n + 1`, "uses what PEXPIRE" + reply},
		{`redis.call('get', 'k') local n = redis.call('del', 'sig')` + push + `redis.call('expire', 'sig', 1) return {n}`, "uses what DEL" + reply},
		{`redis.call('get', 'k') local n = redis.call('del', 'sig')` + push + `return tostring(n)`, "uses what DEL" + reply},
		{`redis.call('get', 'k') local n = redis.call('del', 'sig')` + push + `for i = 1, n do end`, "uses what DEL" + reply},
		{`redis.call('get', 'k') local n = redis.call('del', 'sig')` + push + `if n > 1 then return 1 end`, "uses what DEL" + reply},
		{`redis.call('get', 'k') local n = redis.call('del', 'sig')` + push + `redis.call('set', 'k', n, 'PX', 5)`, "uses what DEL" + reply},
		{`redis.call('get', 'k') local n = redis.call('del', 'sig')` + push + `local t = {} t[n] = 1`, "uses what DEL" + reply},
		{`redis.call('get', 'k') local n = redis.call('del', 'sig')` + push + `error(n)`, "uses what DEL" + reply},
		// other commands of lists
		{`redis.call('get', 'k')` + push + `redis.call('lpop', 'sig')`, "calls 'LPOP'"},
		{`redis.call('get', 'k') redis.call('blpop', 'sig', 0)`, "calls 'BLPOP'"},
		{`redis.call('get', 'k') redis.call('lrange', 'sig', 0, -1)`, "calls 'LRANGE'"},
		{`redis.call('get', 'k') redis.call('llen', 'sig')`, "calls 'LLEN'"},
		{`redis.call('get', 'k') redis.call('lpushx', 'sig', 1)`, "calls 'LPUSHX'"},
		{`for _, k in ipairs(redis.call('keys', 'lock:*')) do redis.call('lpush', k, 1) end`, "calls 'KEYS'"},
		// bounds
		{push, `pushes to "sig" without using a lock; a script on string locks`},
		{`redis.call('get', 'k') redis.call('lpush', 'redlock:x', 1)`, "uses a key with the reserved prefix 'redlock:'"},
		{`for i = 1, 8 do` + signalToListI + `end return redis.call('del', 'k')`, ""},
		{push + `return redis.call('del', 'k')`, `pushes to "sig" without setting a TTL`},
		{push + `redis.call('expire', 'sig', 1)` + push + `return redis.call('del', 'k')`, `pushes to "sig" without setting a TTL`},
		{`if redis.call('get', 'k') == 'tok' then` + push + `end`, `pushes to "sig" without setting a TTL`},
		{`for i = 1, 9 do` + signalToListI + `end return redis.call('del', 'k')`, "pushes to more than 8 lists"},
	} {
		var c Command
		errText := e.Parse(&c, words([]string{"EVAL", tt.text, "1", "k"}), 0)
		if tt.want == "" && errText == "" {
			continue
		}
		if want := "ERR redlock-proxy: this script " + tt.want; tt.want == "" || !strings.HasPrefix(errText, want) {
			t.Errorf("%s:\n got %s\nwant %s", tt.text, errText, want)
		}
		if strings.Contains(errText, noLists) && !c.NeedsKeys() {
			t.Errorf("%s: is refused, and does not move to the register", tt.text)
		}
	}
}

func TestReadOnlyScriptsMayNotPush(t *testing.T) {
	m := free()
	got := m.run(t, testEnv(), 2, "EVAL_RO", `redis.call('get', 'k') redis.call('lpush', 'sig', 1)`, "0")
	if !strings.HasPrefix(got, "-ERR Write commands are not allowed from read-only scripts.") {
		t.Errorf("%q", got)
	}
}

func TestListsAreFoundWhenTheLockIsKnown(t *testing.T) {
	const byPrefix = `redis.call('del', KEYS[2]) local v = redis.call('get', KEYS[1])
		if v and string.sub(v, 1, 3) == ARGV[1] then redis.call('lpush', KEYS[2], 1) redis.call('expire', KEYS[2], 1) %s end return 0`
	for end, want := range map[string]string{
		`return redis.call('del', KEYS[1])`:                                   ":1\r\n",
		`redis.call('del', KEYS[1]) return redis.call('lpush', 'sig2', 1)`:    "-ERR redlock-proxy: this script stores elements in \"sig2\"",
		`redis.call('del', KEYS[1]) redis.call('set', KEYS[2], 'x', 'PX', 5)`: `-ERR redlock-proxy: this script pushes to "sig" and uses it`,
	} {
		m := held(redlock.Text, "tok:1", 500)
		got := m.run(t, testEnv(), 2, "EVAL", fmt.Sprintf(byPrefix, end), "2", "k", "sig", "tok")
		_, isHeld := m.keys["k"]
		if !strings.HasPrefix(got, want) || isHeld != (want[0] == '-') {
			t.Errorf("%s: %q, want %q; held %v", end, got, want, isHeld)
		}
	}
}

func TestListsInTransactions(t *testing.T) {
	e := testEnv()
	for _, name := range []string{"LPUSH", "rpush"} {
		var c Command
		if fault := e.Transaction(&c, [][][]byte{words([]string{name, "sig", "1"})}, nil, 0); fault == "" || !c.NeedsKeys() {
			t.Errorf("%s is run on no list: %q", name, fault)
		}
	}
	eval := words([]string{"EVAL", signalRelease, "2", "k", "sig", "tok"})
	for _, tt := range []struct {
		watch string
		more  []string
		want  string
	}{
		{"k", []string{"EXISTS", "other"}, "*2\r\n:1\r\n:0\r\n"},
		{"", []string{"GET", "k"}, "*2\r\n:1\r\n$-1\r\n"},
		{"", []string{"GET", "sig"}, `-EXECABORT Transaction discarded because of: redlock-proxy: this transaction pushes to "sig" and uses it in commands`},
		{"", []string{"EXISTS", "k", "sig"}, `-EXECABORT Transaction discarded because of: redlock-proxy: this transaction pushes to "sig" and uses it in commands`},
		{"sig", []string{"EXISTS", "k"}, `-EXECABORT Transaction discarded because of: redlock-proxy: this transaction watches "sig" and pushes to it`},
	} {
		m := held(redlock.Text, "tok", 5000)
		var watched []Watched
		if tt.watch != "" {
			watched = watchAll(m, tt.watch)
		}
		got, _ := m.execQueue(t, e, 2, watched, [][][]byte{eval, words(tt.more)})
		if !strings.HasPrefix(got, tt.want) || len(m.keys) != strings.Count(tt.want[:1], "-") {
			t.Errorf("watching %q, then %q: %q, want %q; left %v", tt.watch, tt.more, got, tt.want, m.keys)
		}
	}
}

// TestListsCostBoundedTime: each list that is found begins the run again.
func TestListsCostBoundedTime(t *testing.T) {
	begin := time.Now()
	var c Command
	text := `for i = 1, 8 do for j = 1, 2300 do end` + signalToListI + `end return redis.call('del', 'k')`
	if errText := testEnv().Parse(&c, words([]string{"EVAL", text, strconv.Itoa(0)}), 0); errText != "" {
		t.Error(errText)
	}
	if took := time.Since(begin); took > testenv.HangTimeout {
		t.Errorf("takes %v", took)
	}
}

// A list without a TTL is data. However the script runs, it must not become a signal that expires.
func TestListWithoutATTLIsNoSignal(t *testing.T) {
	const push = `redis.call('del', KEYS[2]) redis.call('lpush', KEYS[2], 1) return redis.call('del', KEYS[1])`
	for _, text := range []string{push, `local v = redis.call('get', KEYS[1]) if v and #v == 3 then ` + push + ` end`} {
		eval := []string{"EVAL", text, "2", "k", "sig"}
		inMulti := func(watch ...string) func(*oneMaster) string {
			return func(m *oneMaster) string {
				reply, _ := m.execQueue(t, testEnv(), 2, watchAll(m, watch...), [][][]byte{words(eval)})
				return reply
			}
		}
		for name, run := range map[string]func(*oneMaster) string{
			"alone": func(m *oneMaster) string { return m.run(t, testEnv(), 2, eval...) },
			"MULTI": inMulti(), "WATCH": inMulti("k"),
		} {
			m := held(redlock.Text, "tok", 5000)
			if got := run(m); !strings.Contains(got, `pushes to "sig" without setting a TTL`) || len(m.keys) != 1 {
				t.Errorf("%s, %s: got %q and the keys %v, want a refusal and the lock", name, text, got, m.keys)
			}
		}
	}
}
