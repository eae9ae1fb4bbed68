package property

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"redlock-proxy/integration/internal/tier"
)

// threshold is a size in bytes at which the proxy changes how it handles a value.
type threshold struct {
	size int

	// Large values take long, so they get fewer and shorter sequences.
	every int // one in so many of -rapid.checks runs
	steps int // at most
}

var thresholds = []threshold{
	{4 << 10, 20, 16},   // a value is no longer packed with the other arguments
	{32 << 10, 4, 16},   // masters withhold a string (redlock.LargeValue)
	{64 << 10, 7, 16},   // masters withhold a group, and a reply needs room
	{256 << 10, 20, 12}, // a command waits for the budget, and a read for its client
	{1 << 20, 20, 10},   // a command waits outside the register (register.Huge); it fills a budget
	{4 << 20, 20, 4},    // one value fills a batch, and a connection's window of fetches
}

// maxOperands is how many bytes of large operands fit into the documented limits of a transaction,
// and of a group's collections. Both limits are 1 MiB.
const maxOperands = 900 << 10

// maxReply is the documented limit for the reply of a script or a transaction.
const maxReply = 4 << 20

// fitsEveryKey reports whether all keys of a group may hold such a value, whichever command writes it.
func (th threshold) fitsEveryKey() bool { return keyCount*th.size <= maxOperands }

func TestLargeValuesReplyAsRedis(t *testing.T) {
	tier.Set(t, tier.Stress)
	t.Parallel()
	s := newServers(t, startProxies(t))
	// Redis keeps the order of a hash or a sorted set only in its compact encoding.
	expect(t, dial(t, s.redisAddr).do("CONFIG", "SET", "hash-max-listpack-value", "1mb", "zset-max-listpack-value", "1mb"), "+OK")
	for _, th := range thresholds {
		t.Run(fmt.Sprintf("%dKiB", th.size>>10), func(t *testing.T) {
			t.Run("locks", func(t *testing.T) { s.checkLarge(t, th, lockLayouts[0], s.largeLocks) })
			t.Run("strings", func(t *testing.T) { s.checkLarge(t, th, mixed, s.largeStrings) })
			if th.fitsEveryKey() {
				t.Run("collections", func(t *testing.T) { s.checkLarge(t, th, mixed, s.largeCollections) })
			}
		})
	}
}

// A string that another command writes counts towards the 1 MiB of a group's collections.
func TestOnlyStringCommandsWriteHugeStrings(t *testing.T) {
	t.Parallel()
	c, value := dial(t, startProxies(t).proxyAddrs[0]), padded("a", 1<<20+1)
	expect(t, c.do("SET", "source", value), "+OK")
	expect(t, c.do("RENAME", "source", "target"), "-OOM")
	expect(t, c.do("APPEND", "target", value), "-OOM")
	expect(t, c.do("EVAL", "redis.call('set', KEYS[1], ARGV[1]) return redis.call('incr', KEYS[2])", "2", "target", "n", value), "-OOM")
	expect(t, c.do("MGET", "source", "target"), fmt.Sprintf("*[%q $nil]", abbreviate(value)))
}

// checkLarge sends the first steps of each sequence one by one, and the others in one pipeline.
func (s *servers) checkLarge(t *testing.T, th threshold, l layout, draw func(*rapid.T, threshold) sequence) {
	started, passed := 0, 0
	rapid.Check(t, func(t *rapid.T) {
		shrinking := started > passed
		if started++; shrinking || passed%th.every == 0 { // the first always runs, so that a reported seed replays
			uniform(t, th.size) // all subtests get the same seed; this draw shifts the later ones
			steps := rapid.Custom(func(t *rapid.T) sequence { return draw(t, th) }).Draw(t, "steps")
			r, cut := s.newRun(t, l, "3"), len(steps)/2
			for i, via := range drawRoutes(t, cut) {
				r.step(steps[i], via)
			}
			r.atOnce(steps[cut:])
			r.compareEverywhere()
		}
		passed++
	})
}

// severalKeys are forms whose keys are fetched separately, or share one size limit.
var severalKeys = []string{"MGET key key [key]", "DEL key key", "EXISTS key key [key]"}

// tokenScripts release and extend a lock, as client libraries do.
var tokenScripts = []string{
	"if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0",
	"if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('pexpire', KEYS[1], ARGV[2]) end return 0",
}

// largeLocks draws commands that leave their keys with Redlock.
func (s *servers) largeLocks(t *rapid.T, th threshold) sequence {
	locks := []string{syntax["lock"][0], "GET key", "GETDEL key", "STRLEN key", "GETEX key PX millis", "SET key text NX GET PX millis"}
	steps := generator{append(locks, severalKeys...), s.forms("generic"), severalKeys}.onStrings(t, th, "NX")
	for i := range steps {
		steps[i].mode = pipeline
	}
	return th.enlargeStrings(t, steps)
}

// largeStrings draws any string commands, on keys in the register.
func (s *servers) largeStrings(t *rapid.T, th threshold) sequence {
	g := generator{append(s.forms("lock"), severalKeys...), s.forms("generic"), []string{"INCR key", "HSET key member member"}}
	if th.fitsEveryKey() { // see TestOnlyStringCommandsWriteHugeStrings
		g.others = append(g.others, s.forms("rename")...)
	}
	return th.enlargeStrings(t, g.onStrings(t, th, "GET"))
}

// onStrings draws a sequence that first writes the operands "a" and "b" with an option of SET.
func (g generator) onStrings(t *rapid.T, th threshold, option string) (steps sequence) {
	for i, value := range []string{"a", "b"} {
		set := command{{text: "SET"}, {kind: "key", n: i}, {text: value, operand: "text"}, {text: option}, {text: "PX"}, {kind: "millis"}}
		steps = append(steps, step{mode: pipeline, commands: []command{set}})
	}
	return append(steps, th.drawSteps(t, func(t *rapid.T) step {
		if !rarely(t, 5) {
			return g.step(t)
		}
		eval := append(command{{text: "EVAL"}, {text: pick(t, tokenScripts...)}}, drawForm(t, "1 key text millis")[0]...)
		return step{mode: pipeline, commands: []command{eval}}
	})...)
}

// largeCollections draws commands on one type, whose member "a" is large.
func (s *servers) largeCollections(t *rapid.T, th threshold) sequence {
	first := pick(t, [2]string{"hash", "HSET key b"}, [2]string{"list", "RPUSH key"}, [2]string{"set", "SADD key"},
		[2]string{"zset", "ZADD key 1"}, [2]string{"counter", "APPEND key"})
	fill := step{mode: pipeline, commands: []command{append(drawForm(t, first[1])[0], word{text: "a", operand: "member"})}}
	steps := append(sequence{fill}, th.drawSteps(t, generator{s.forms(first[0]), s.forms("generic"), s.forms("rename")}.step)...)
	values, room := map[string]string{"a": padded("a", th.size+pick(t, 1, 0, -overhead))}, maxOperands
	for _, s := range steps {
		room = s.enlarge("member", values, room)
	}
	return steps
}

// drawSteps leaves out WATCH, which refuses large values.
func (th threshold) drawSteps(t *rapid.T, draw func(*rapid.T) step) (steps sequence) {
	for range th.steps { // nearly always that many, and still shrinks to nothing
		if uniform(t, 8) > 0 {
			steps = append(steps, rapid.Custom(draw).Draw(t, "step"))
		}
	}
	for i := range steps {
		steps[i].commands = slices.DeleteFunc(steps[i].commands, func(c command) bool { return c.name() == "WATCH" })
	}
	return steps
}

// overhead exceeds what the rest of a command or of a group adds to a value. Some thresholds include that.
const overhead = 512

// enlargeStrings puts the operand "a" just above the threshold. "b" is not above it, or has the same size.
func (th threshold) enlargeStrings(t *rapid.T, steps sequence) sequence {
	values := map[string]string{"a": padded("a", th.size+1), "b": padded("b", th.size+pick(t, -overhead, 0, 1))}
	if rarely(t, 4) {
		values["a"] = strings.Repeat("\x00", th.size+1) // the stand-in for a withheld value begins with zeros
	}
	for i, s := range steps {
		switch {
		case s.mode == pipeline:
			s.enlarge("text", values, 16<<20)
		case th.fitsEveryKey():
			s.enlarge("text", values, maxOperands)
		case s.mode == transaction && s.countKeys()*(th.size+overhead) > maxReply:
			steps[i].mode = pipeline
		default:
			steps[i].silent = true // see maxReply
		}
	}
	return steps
}

// countKeys bounds how many values a step can return.
func (s step) countKeys() (n int) {
	for _, w := range slices.Concat(s.commands...) {
		if w.kind == "key" {
			n++
		}
	}
	return n
}

// enlarge replaces the operands of a placeholder by their values while there is room, and returns the room that is left.
func (s step) enlarge(placeholder string, values map[string]string, room int) int {
	for _, c := range s.commands {
		for i, w := range c {
			if value, ok := values[w.text]; ok && w.operand == placeholder && len(value) <= room {
				c[i].text, room = value, room-len(value)
			}
		}
	}
	return room
}

// padded returns a value that ends with text. Values of one size differ only there.
func padded(text string, size int) string {
	const pattern = "0123456789\x00\r\n\xffxyz"
	return strings.Repeat(pattern, size/len(pattern)+1)[:size-len(text)] + text
}
