package property

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"pgregory.net/rapid"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/expected"
)

// actor is a client that sends one pipeline. Either it has keys of its own, and must get the replies
// of Redis, or it contends with others for their keys.
type actor struct {
	*run
	contends bool
	steps    sequence
	each     [][][]string // the commands of each step
	commands [][]string   // all of those, and what follows them

	conn   *client
	id     string // of that connection
	chunks []chunk
	ending ending
	after  time.Duration // from the last chunk to the ending

	readsAfter time.Duration // if not 0, the first reply fills the socket for so long

	replies []reply
	err     error // that ended the replies early
}

// chunk is a part of the pipeline, which may end in the middle of a command.
type chunk struct {
	after time.Duration
	bytes []byte
}

// ending is how an actor's connection ends.
type ending string

const (
	finishes   ending = "finishes"    // the client reads all replies
	halfCloses ending = "half-closes" // likewise, but it first ends its output
	quits      ending = "quits"       // likewise, but its last command is QUIT
	closes     ending = "closes"
	resets     ending = "resets"
	isKilled   ending = "is killed" // by CLIENT KILL
)

func (c *chaos) drawActors(t *rapid.T) (actors []*actor) {
	l := pick(t, mixed, lockLayouts[0], lockLayouts[0], lockLayouts[1])
	protocol := pick(t, "2", "3")
	var shared []string
	for i := range 3 + uniform(t, 4) {
		a := &actor{run: c.newRun(t, l, protocol), contends: i%3 > 0}
		if a.contends && shared == nil {
			shared = a.keys
		} else if a.contends {
			a.keys = shared
		}
		a.use(uniform(t, proxyCount))
		a.steps = rapid.Custom(c.pipelineOf(a.contends)).Draw(t, "steps")
		a.each = a.renderSteps(a.steps)
		a.conn = dial(t, c.proxyAddrs[a.index])
		a.id = a.conn.do("HELLO", protocol).field("id").text
		a.drawDelivery(t)
		actors = append(actors, a)
	}
	return actors
}

// lastReply is the reply to the ECHO that follows the steps.
const lastReply = "the last reply"

// socketFiller is more than the kernel buffers for a connection, at Linux's defaults.
var socketFiller = strings.Repeat("x", 5<<20)

// drawDelivery decides when the commands are sent, and how the connection ends.
func (a *actor) drawDelivery(t *rapid.T) {
	a.ending, a.after = pick(t, finishes, quits, halfCloses, closes, resets, isKilled, isKilled), drawDelay(t)
	a.commands = slices.Concat(a.each...)
	if a.contends && rarely(t, 8) {
		a.readsAfter = 2 * drawDelay(t)
		a.commands = slices.Insert(a.commands, 0, []string{"PING", socketFiller})
	}
	if !a.contends || rarely(t, 2) { // some waits are possible only in a connection's last command
		a.commands = append(a.commands, []string{"ECHO", lastReply})
	}
	// CLIENT KILL lets started commands finish, unless one of them renews a lock.
	if a.ending == isKilled && !rarely(t, 4) || a.contends && rarely(t, 4) {
		held := a.id + ":kept:" + a.keys[0]
		a.commands = append(a.commands, []string{"SET", held, "a", "PX", "1000"}, []string{"REDLOCK", "KEEP", held, "a", "1000", "WAIT", pick(t, "100", "100", "400")})
	}
	if a.ending == quits {
		a.commands = append(a.commands, []string{"QUIT"})
	}
	input := encode(a.commands)
	for range pick(t, 0, 0, 1, 3) {
		n := uniform(t, len(input)+1)
		a.chunks, input = append(a.chunks, chunk{drawDelay(t) / 8, input[:n]}), input[n:]
	}
	if a.readsAll() || !rarely(t, 4) {
		a.chunks = append(a.chunks, chunk{drawDelay(t) / 8, input})
	}
}

func (a *actor) readsAll() bool {
	return a.ending == finishes || a.ending == quits || a.ending == halfCloses
}

func (a *actor) describe() string {
	return fmt.Sprintf("the client of proxy %d sends %d commands, %s after %v, and gets %d replies (error: %v)",
		a.index, len(a.commands), a.ending, a.after, len(a.replies), a.err)
}

// act sends the pipeline and collects the replies. It runs beside other actors, so it must not fail the test.
func (a *actor) act() {
	conn, sent := a.conn.conn.(*net.TCPConn), make(chan struct{})
	_ = conn.SetDeadline(time.Now().Add(testenv.HangTimeout))
	go func() {
		defer close(sent)
		for _, c := range a.chunks {
			time.Sleep(c.after)
			_, _ = conn.Write(c.bytes) // a failure shows as missing replies
		}
		time.Sleep(a.after)
		a.end(conn)
	}()
	time.Sleep(a.readsAfter)
	for a.err == nil && len(a.replies) < len(a.commands) {
		var r reply
		if r, a.err = readReply(a.conn.in); a.err == nil {
			a.replies = append(a.replies, r)
		}
	}
	<-sent
}

func (a *actor) end(conn *net.TCPConn) {
	switch a.ending {
	case halfCloses:
		_ = conn.CloseWrite()
	case resets:
		_ = conn.SetLinger(0)
		_ = conn.Close()
	case closes:
		_ = conn.Close()
	case isKilled:
		_, _ = harness.Do(a.proxyAddrs[a.index], "CLIENT", "KILL", "ID", a.id) // a failure shows as a hang
	}
}

// checkOrder checks that the connection did not hang, and that each reply belongs to its command.
func (a *actor) checkOrder() {
	timeout, isNetError := a.err.(net.Error)
	if isNetError && timeout.Timeout() || a.readsAll() && a.err != nil {
		a.failWithReplies("replies are missing")
	}
	for i, got := range a.replies {
		want, known := fixedReplies[a.commands[i][0]]
		misplaced := got.text == lastReply && want != lastReply
		if misplaced || known && got.text != want && !a.isCutShort(got) {
			a.failWithReplies("a reply is out of order")
		}
	}
}

// fixedReplies do not depend on any key.
var fixedReplies = map[string]string{"ECHO": lastReply, "MULTI": "OK", "UNWATCH": "OK", "QUIT": "OK"}

func (a *actor) failWithReplies(reason string) {
	a.logf("%q -> %v", abbreviateAll(a.commands), a.replies)
	a.fail(reason)
}

// isCutShort reports whether a reply stands in for the real one, because the proxy closed the connection.
func (a *actor) isCutShort(r reply) bool {
	return a.ending == isKilled && r.failed() && strings.Contains(r.text, "is closing this connection")
}

// compareWithRedis compares the replies up to the first step that a fault may have affected, and
// returns their number. If there is no such step, it also compares the stored data.
func (a *actor) compareWithRedis(mastersMayFail bool) (compared int) {
	affected := func(i int) bool {
		got, name := a.replies[i], a.commands[i][0]
		lacksQuorum := got.failed() && strings.HasPrefix(got.text, "UNAVAILABLE NOQUORUM ")
		// A pop takes nothing for a client that may have left.
		gaveUp := a.ending != finishes && a.ending != quits && isOneOf(name, blockingCommands) && got.null
		if a.isUnsentAcquire(i) {
			a.attribute(expected.UnsentAcquire)
			return true
		}
		return mastersMayFail && lacksQuorum || gaveUp || a.isCutShort(got)
	}
	valid := 0
	for valid < len(a.replies) && !affected(valid) {
		valid++
	}
	steps := 0
	for ; steps < len(a.each) && compared+len(a.each[steps]) <= valid; steps++ {
		compared += len(a.each[steps])
	}
	a.compareSteps(a.steps, a.each[:steps], a.replies)
	if steps == len(a.each) && !mastersMayFail {
		a.compareEverywhere()
	}
	return compared
}

// isUnsentAcquire recognizes [expected.UnsentAcquire] in the reply to command i.
func (a *actor) isUnsentAcquire(i int) bool {
	got := a.replies[i]
	if a.consensus || a.ending != halfCloses || !got.failed() {
		return false
	}
	first := i // of the step
	for a.commands[i][0] == "EXEC" && a.commands[first][0] != "MULTI" {
		first--
	}
	used := slices.Concat(a.commands[first : i+1]...)
	acquiresItsKey := func(commands [][]string) bool {
		return slices.ContainsFunc(commands, func(args []string) bool {
			sameKey := func(key string) bool { return slices.Contains(used, key) && slices.Contains(args, key) }
			return acquireForm.MatchString(strings.Join(args, " ")) && slices.ContainsFunc(a.keys, sameKey)
		})
	}
	switch {
	case strings.HasSuffix(got.text, ": not sent"): // it has waited for an earlier acquire
		return acquiresItsKey(a.commands[:first]) && acquiresItsKey(a.commands[first:i+1])
	case strings.HasSuffix(got.text, ": withheld a large value"): // the fetch would resend it, or a later one
		return acquiresItsKey(a.commands[first:])
	}
	return false
}

// acquireForm matches the generated commands and scripts that create a key only if it is absent.
var acquireForm = regexp.MustCompile(`\bNX\b|SETNX|'exists'`)

// pipelineOf returns a generator of steps that mostly use string locks.
func (c *chaos) pipelineOf(contends bool) func(*rapid.T) sequence {
	return func(t *rapid.T) (steps sequence) {
		g := generator{c.forms(pick(t, "lock", "lock", "list", "counter")), c.forms("generic"), c.forms("lock", "list")}
		var idioms []string
		switch {
		case contends:
			idioms = slices.Concat(lockIdioms, contendedIdioms, contendedIdioms)
		case rarely(t, 3):
			idioms = append(slices.Clone(lockIdioms), largeIdiom)
			g.generic = slices.DeleteFunc(g.generic, func(form string) bool { return tokens(form)[0] == "WATCH" })
		default:
			idioms = append(slices.Clone(lockIdioms), watchIdiom)
		}
		share := pick(t, 0, 1, 2, 4) // of the generic forms, in quarters; most of them move a key to the register
		for range 1 + uniform(t, 24) {
			if uniform(t, 4) < share {
				steps = append(steps, g.step(t))
			} else {
				steps = append(steps, step{mode: pipeline, commands: drawIdiom(t, pick(t, idioms...))})
			}
		}
		return steps
	}
}

// lockIdioms are forms that lock libraries send. A word that begins with @ is in longWords, or
// is the number of a key.
var lockIdioms = []string{
	"SET key text NX PX millis",
	"SET key text NX PX millis; GET samekey",
	"GET key; SET samekey text NX PX millis; GET samekey",
	"EVAL @release 1 key text",
	"EVAL @release 1 key text; SET samekey text NX PX millis",
	"EVAL @extend 1 key text millis",
	"EVAL @acquireBoth 2 key key text millis",
	"EVAL @copyIfHeld 1 key key text",
	"EVAL @copyIfLong 1 key key",
	// The pop waits for the earlier replies. The second script then runs ahead of the first on the key that they build.
	"SET @0 text [NX] PX millis; SET @1 long [NX] PX millis; BLPOP @0 0.01; EVAL @copyIfLong 1 @0 @2; EVAL @copyIfLong 1 @1 @2",
	"EVAL @hashLock 1 key text millis",
	"DEL key", "EXISTS key key", "PEXPIRE key millis GT",
	"RPUSH key member; BLPOP samekey 0.01",
}

// A watched key may hold only 16 KiB, so a pipeline that is compared with Redis has only one of these.
const (
	watchIdiom = "WATCH key; GET samekey"
	largeIdiom = "SET key @large PX millis; GET samekey"
)

// contendedIdioms have results that depend on time, or that Redis cannot give.
var contendedIdioms = []string{
	"SET key text NX PX (5|20|60)",
	"SET key text NX PX (5|20|60); GET samekey; SET samekey text NX PX (5|20|60)",
	"EVAL @hashLock 1 key text (5|20|60)",
	"EVAL @releaseAndSignal 2 key key text",
	"REDLOCK LOCK key text (20|60) WAIT (5|50)",
	"REDLOCK LOCK key a 100; REDLOCK KEEP samekey a 1000 WAIT 50",
	"BLPOP key 0.05",
	"DEL key key key",
	"SET key @larger PX 1000; MGET key key",
	watchIdiom, largeIdiom,
}

var longWords = map[string]string{
	"@release":     `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0`,
	"@extend":      `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('pexpire', KEYS[1], ARGV[2]) end return 0`,
	"@copyIfHeld":  `local v = redis.call('get', KEYS[1]) if v == ARGV[2] then return redis.call('set', ARGV[1], v, 'nx') end return 0`,
	"@copyIfLong":  `local v = redis.call('get', KEYS[1]) if v and #v > 1 then return redis.call('set', ARGV[1], v:sub(1, 4), 'nx') end return 0`,
	"@acquireBoth": `if redis.call('exists', KEYS[1], KEYS[2]) > 0 then return 0 end redis.call('set', KEYS[1], ARGV[1], 'px', ARGV[2]) redis.call('set', KEYS[2], ARGV[1], 'px', ARGV[2]) return 1`,
	"@hashLock":    `if redis.call('exists', KEYS[1]) == 1 then return 0 end redis.call('hincrby', KEYS[1], ARGV[1], 1) return redis.call('pexpire', KEYS[1], ARGV[2])`,
	"@releaseAndSignal": `if redis.call('get', KEYS[1]) ~= ARGV[1] then return 1 end redis.call('del', KEYS[2]) redis.call('lpush', KEYS[2], 1) ` +
		`redis.call('pexpire', KEYS[2], 1000) redis.call('del', KEYS[1]) return 0`,
	"@larger": strings.Repeat("1234567", 40<<10), // its fetch waits for the client
	"@large":  strings.Repeat("1234567", 5<<10),  // the masters withhold it until it is fetched
}

func drawIdiom(t *rapid.T, form string) []command {
	commands := drawForm(t, form)
	for _, c := range commands {
		for i, w := range c {
			if long, ok := longWords[w.text]; ok {
				c[i].text = long
			} else if n := slices.Index([]string{"@0", "@1", "@2"}, w.text); n >= 0 {
				c[i] = word{kind: "key", n: n}
			}
		}
	}
	return commands
}
