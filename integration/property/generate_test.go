package property

import (
	"math/bits"
	"slices"
	"strings"

	"pgregory.net/rapid"
)

const keyCount = 3

// word is an argument. Keys and expiries get their text when a sequence runs.
type word struct {
	kind string // "key", the placeholder of an expiry, or empty for a literal
	n    int    // which key or expiry
	text string

	operand string // the placeholder for which a literal was drawn, if any
}

type command []word

func (c command) name() string { return c[0].text }

// mode is how the commands of a step are sent.
type mode string

const (
	pipeline    mode = "pipeline"
	transaction mode = "MULTI"
	script      mode = "script"
)

type step struct {
	mode     mode
	commands []command
	// Scripts only:
	eval    string // EVAL, EVALSHA or their _RO form
	call    string // redis.call or redis.pcall
	guarded bool   // the commands run only if the first key holds "a"
	silent  bool   // their replies are ignored, so the proxy need not read before it writes
}

type sequence []step

// GoString keeps rapid's report short: the run logs what it sends.
func (sequence) GoString() string { return "(see below)" }

// uniform draws a number below n. rapid's integers favor small values, which
// would starve the commands at the end of a list.
func uniform(t *rapid.T, n int) int {
	width, v := bits.Len(uint(n))+1, 0
	for range width {
		if v *= 2; rapid.Bool().Draw(t, "bit") {
			v++
		}
	}
	return v * n >> width
}

func pick[T any](t *rapid.T, from ...T) T { return from[uniform(t, len(from))] }

// rarely is true about once in n draws, and shrinks to false.
func rarely(t *rapid.T, n int) bool { return uniform(t, n) == n-1 }

// generator draws sequences that mostly use one data type. With all types equally
// likely, nearly every command would meet a missing key or WRONGTYPE.
type generator struct {
	main, generic, others []string // forms
}

func (g generator) sequence(t *rapid.T) sequence {
	fill := rapid.Custom(func(t *rapid.T) step { return step{mode: pipeline, commands: drawForm(t, g.main[0])} })
	all := rapid.SliceOfN(fill, 0, keyCount+1).Draw(t, "fill")
	for range 3 { // longer than one slice on average, and still shrinks to nothing
		all = append(all, rapid.SliceOfN(rapid.Custom(g.step), 0, 12).Draw(t, "steps")...)
	}
	return all
}

// focusOn draws short sequences that fill a key and use one form in one mode, first with a keyword.
func focusOn(fill, form, keyword string, m mode) func(*rapid.T) sequence {
	return func(t *rapid.T) sequence {
		commands := slices.Concat(drawFormWith(t, form, keyword), drawForm(t, form), drawForm(t, form))
		return sequence{
			{mode: pipeline, commands: drawForm(t, fill)},
			{mode: m, commands: commands, eval: "EVAL", call: "redis.pcall"},
		}
	}
}

func (g generator) step(t *rapid.T) step {
	s := step{
		mode:     pick(t, pipeline, pipeline, transaction, script),
		commands: slices.Concat(rapid.SliceOfN(rapid.Custom(g.commands), 1, 3).Draw(t, "commands")...),
		eval:     pick(t, "EVAL", "EVAL", "EVAL", "EVAL", "EVALSHA", "EVALSHA", "EVAL_RO", "EVALSHA_RO"),
		call:     pick(t, "redis.pcall", "redis.call"),
		guarded:  rarely(t, 6),
		silent:   rarely(t, 6),
	}
	if slices.ContainsFunc(s.commands, func(c command) bool { return standsAlone(c.name()) }) {
		s.mode = pipeline
	}
	if slices.ContainsFunc(s.commands, func(c command) bool { return c.name() == "SRANDMEMBER" }) {
		s.eval = "EVAL" // the writes that leave a single member must run
	}
	return s
}

func (g generator) commands(t *rapid.T) []command {
	forms := pick(t, g.main, g.main, g.main, g.main, g.main[:1], g.generic, g.generic, g.others)
	all := drawForm(t, pick(t, forms...))
	if len(all) == 1 && !standsAlone(all[0].name()) && !isOneOf(all[0].name(), "SPOP SRANDMEMBER HSCAN SSCAN ZSCAN") && rarely(t, 12) {
		all[0] = withOneReply(corrupt(t, all[0]))
	}
	return all
}

func drawForm(t *rapid.T, form string) (all []command) {
	var key word
	for part := range strings.SplitSeq(form, ";") {
		var c command
		for _, w := range expand(tokens(part), func(n int) int { return uniform(t, n) }) {
			if w == "key" {
				key = word{kind: "key", n: pick(t, 0, 0, 0, 1, 1, 2)}
			}
			c = append(c, drawWord(t, w, key))
		}
		all = append(all, c)
	}
	return all
}

// drawFormWith draws a form whose last command has a keyword.
func drawFormWith(t *rapid.T, form, keyword string) []command {
	for {
		if all := drawForm(t, form); slices.Contains(all[len(all)-1], word{text: keyword}) {
			return all
		}
	}
}

func drawWord(t *rapid.T, placeholder string, key word) word {
	switch placeholder {
	case "key", "samekey":
		return key
	case "seconds", "millis", "unixseconds", "unixmillis":
		if !rarely(t, 10) {
			return word{kind: placeholder, n: uniform(t, expiryCount)}
		}
		if strings.HasPrefix(placeholder, "unix") {
			return word{text: "1"}
		}
		return word{text: "-1"}
	}
	if values := operands[placeholder]; values != nil {
		return word{text: pick(t, values...), operand: placeholder}
	}
	return word{text: placeholder}
}

// corrupt replaces an argument, or makes the command one argument shorter or longer.
func corrupt(t *rapid.T, c command) command {
	bad, i := word{text: pick(t, malformed...)}, uniform(t, len(c))
	switch {
	case i > 0 && c[i].kind != "key" && !slices.Contains(operands["text"], c[i].text):
		c[i] = bad
		return c
	case i > 0 && isOneOf(c.name(), "ZRANK ZREVRANK") && len(c) == 3:
		// Before 7.2, Redis refuses to queue a fourth word. The forms with WITHSCORE cover a malformed one.
	case i > 0 && c[len(c)-1].kind != "key":
		return append(c, bad)
	}
	return c[:len(c)-1]
}
