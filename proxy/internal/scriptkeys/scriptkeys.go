// Package scriptkeys finds the keys that a Lua script uses, without running it.
//
//	script := scriptkeys.Analyze(text, data.KeysOf)    // once
//	complete := script.EachKey(nil, keys, argv, visit) // for each call
//
// The analysis follows concatenation, local variables and local functions. It covers every
// branch, except those that a comparison of arguments rules out. Whatever else goes into a
// key's name appears as [Unknown].
package scriptkeys

import (
	"bytes"
	"slices"

	"github.com/yuin/gopher-lua/parse"

	"redlock-proxy/proxy/internal/lua"
)

// Unknown stands for a part of a key that the analysis cannot compute.
const Unknown = "\x00?\x00"

// MaxText is the longest script that [Analyze] accepts. It decides on which side a script runs, so it
// must be the same in all releases that serve together.
const MaxText = 16 << 10

const (
	maxSteps    = 50_000   // of one analysis
	maxUses     = 256      // of one script
	maxParts    = 16       // of one template
	maxGuards   = 8        // of one use
	maxExpanded = 32 << 20 // bytes of the keys of one call
	maxWord     = 256      // bytes of a command's name or operand
	bytesAStep  = 64       // of a string that one step may copy, compare or parse
)

// KeysOf returns the keys of a command. fixed is false if they may be incomplete.
type KeysOf func(args [][]byte) (keys [][]byte, fixed bool)

// Script is the immutable result of an analysis. The zero value knows nothing.
type Script struct {
	Literals []string // the string constants

	uses     []use
	complete bool      // uses covers every command that the script can run, except for named
	commands []command // those whose name is a literal or an argument
	named    []part    // the arguments that name a command
	lists    bool      // it sees keys that it does not name
	selects  bool      // it may use another database
	formulas int       // how many were built
}

// use is a key that the script may use if all guards hold.
type use struct {
	key    template
	guards []guard
}

// command is a command that the script may run if all guards and conditions hold.
type command struct {
	name   part // a literal is in lower case
	guards []guard
	when   *condition
	caught bool // its error does not end the script

	operands [2]template // its first arguments, or nil; see [keepsOperands]
}

// guard compares an argument, on the left, with a literal.
type guard struct {
	left, right part
	equal       bool
}

// template is a concatenation.
type template []part

type part struct {
	source source
	index  int    // for fromKeys and fromArgv, starting at 1
	text   string // for literal
}

type source uint8

const (
	unknown source = iota
	literal
	fromKeys
	fromArgv
	anyKey // an element of KEYS
)

// Analyze analyzes a script. It learns nothing from one that is invalid or too long.
func Analyze(text []byte, keysOf KeysOf) Script {
	if len(text) > MaxText {
		return Script{}
	}
	return AnalyzeRunnable(text, keysOf)
}

// AnalyzeRunnable is [Analyze] for every script that the masters can run. Its result must not decide
// on which side a script runs.
func AnalyzeRunnable(text []byte, keysOf KeysOf) Script {
	if len(text) > lua.MaxScript {
		return Script{}
	}
	long := len(text) > MaxText
	if bytes.HasPrefix(text, []byte("#!")) {
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
	chunk, err := parse.Parse(bytes.NewReader(text), "script")
	if err != nil {
		return Script{}
	}
	a := analyzer{Script: Script{complete: true}, keysOf: keysOf, modified: map[global]bool{}, countsBytes: long}
	a.block(chunk)
	slices.Sort(a.Literals)
	a.Literals = slices.Clone(slices.Compact(a.Literals))
	return a.Script
}

// Size estimates the bytes that the result occupies, without its literals.
func (s *Script) Size() (size int) {
	const partSize = 48
	for _, u := range s.uses {
		size += partSize * (1 + len(u.key) + 2*len(u.guards))
	}
	for _, c := range s.commands {
		size += partSize * (3 + 2*len(c.guards) + len(c.operands[0]) + len(c.operands[1]))
	}
	return size + partSize*s.formulas
}

// MayRun reports whether the script may run a command whose name matches.
func (s *Script) MayRun(matches func(name string) bool) bool {
	return !s.complete || len(s.named) > 0 || slices.ContainsFunc(s.commands, func(c command) bool { return matches(c.name.text) })
}

// FindCommand returns the name of a matching command that one call may run, or nil. It cannot see
// a name that the script computes. caught says that the command runs under pcall.
func (s *Script) FindCommand(keys, argv [][]byte, matches func(name []byte, caught bool) bool) []byte {
	c := call{keys: keys, argv: argv}
	for _, command := range s.commands {
		if name, ok := c.nameOf(&command); ok && matches(name, command.caught) && !c.excludes(command.when) {
			return name
		}
	}
	return nil
}

// EachCommand visits the commands that one call may run, as far as [Script.FindCommand] sees them. Each
// has its name and two arguments, which may be cut short or contain [Unknown]. The arguments are known
// only for KEYS and for commands on lists.
func (s *Script) EachCommand(keys, argv [][]byte, visit func(args [][]byte)) {
	c := call{keys: keys, argv: argv}
	for _, command := range s.commands {
		if name, ok := c.nameOf(&command); ok && !c.excludes(command.when) {
			visit([][]byte{name, c.word(command.operands[0]), c.word(command.operands[1])})
		}
	}
}

// Derives reports whether the script is known to use a key that is not an element of KEYS.
func (s *Script) Derives() bool {
	return slices.ContainsFunc(s.uses, func(u use) bool {
		return len(u.key) > 1 || u.key[0].source == literal || u.key[0].source == fromArgv
	})
}

// Computes reports whether a key of the script may contain [Unknown].
func (s *Script) Computes() bool {
	return slices.ContainsFunc(s.uses, func(u use) bool {
		return slices.ContainsFunc(u.key, func(p part) bool { return p.source == unknown })
	})
}

// OnlyDeclared reports whether the script is known to use only elements of KEYS.
func (s *Script) OnlyDeclared() bool { return s.complete && s.named == nil && !s.Derives() }

// EachKey visits the keys that one call may use, and reports whether those are all. A key
// is valid only during its visit, and may contain [Unknown]. Keys are built in buf if they fit.
func (s *Script) EachKey(buf []byte, keys, argv [][]byte, visit func(key []byte)) (complete bool) {
	return s.eachUse(buf, keys, argv, visit) && s.complete && s.named == nil
}

// Reach is EachKey, but reports whether the call is not [Script.Opaque].
func (s *Script) Reach(keys, argv [][]byte, visit func(key []byte)) bool {
	return !s.Opaque(argv) && s.eachUse(nil, keys, argv, visit)
}

// Opaque reports whether a call may use a key of which not even a prefix is known. Redisson
// passes the name of its PUBLISH command as an argument.
func (s *Script) Opaque(argv [][]byte) bool {
	c := call{argv: argv}
	if !s.complete || s.lists {
		return true
	}
	if slices.ContainsFunc(s.uses, func(u use) bool { return u.key[0].source == unknown }) {
		return true
	}
	return slices.ContainsFunc(s.named, func(p part) bool {
		name, _ := c.argument(p)
		return !bytes.EqualFold(name, []byte("publish")) && !bytes.EqualFold(name, []byte("spublish"))
	})
}

// Lists reports whether the script is seen to list keys.
func (s *Script) Lists() bool { return s.lists }

// Selects reports whether the script is seen to use another database.
func (s *Script) Selects() bool { return s.selects }

// eachUse reports false if the keys are too long to visit them all.
func (s *Script) eachUse(buf []byte, keys, argv [][]byte, visit func(key []byte)) bool {
	c, expanded := call{keys: keys, argv: argv}, 0
	key := buf
	for _, u := range s.uses {
		if slices.ContainsFunc(u.guards, c.violates) {
			continue
		}
		variants := 1
		if slices.ContainsFunc(u.key, func(p part) bool { return p.source == anyKey }) {
			variants = len(keys)
		}
		for c.variant = 1; c.variant <= variants; c.variant++ {
			var ok bool
			key, ok = c.expand(key[:0], u.key)
			if expanded += len(key) + maxParts; expanded > maxExpanded {
				return false
			}
			if ok && len(key) > 0 { // scripts commonly take "" for "no key"
				visit(key)
			}
		}
	}
	return true
}

// call holds the arguments of one call.
type call struct {
	keys, argv [][]byte
	variant    int // the index that anyKey stands for
	steps      int // see [call.compute]
}

// expand reports false if an argument is missing, which ends the script with an error.
func (c *call) expand(dst []byte, t template) ([]byte, bool) {
	for _, p := range t {
		switch arg, ok := c.argument(p); {
		case p.source == literal:
			dst = append(dst, p.text...)
		case p.source == unknown:
			dst = append(dst, Unknown...)
		case !ok || len(dst) > maxExpanded:
			return dst, false
		default:
			dst = append(dst, arg...)
		}
	}
	return dst, true
}

// nameOf returns the name of a command. It reports false if a guard rules the command out, or if the
// argument with its name is missing.
func (c *call) nameOf(command *command) ([]byte, bool) {
	_, given := c.argument(command.name)
	if command.name.source != literal && !given || slices.ContainsFunc(command.guards, c.violates) {
		return nil, false
	}
	return c.word(template{command.name}), true
}

// word expands at most maxWord bytes of a template, so that a long argument costs no time.
func (c *call) word(t template) []byte {
	if t == nil {
		return []byte(Unknown)
	}
	word := []byte{}
	for _, p := range t {
		room := max(maxWord-len(word), 0)
		switch arg, given := c.argument(p); {
		case p.source == literal:
			word = append(word, p.text[:min(len(p.text), room)]...)
		case given:
			word = append(word, arg[:min(len(arg), room)]...)
		default:
			word = append(word, Unknown...)
		}
	}
	return word
}

func (c *call) argument(p part) ([]byte, bool) {
	list, index := c.keys, p.index
	switch p.source {
	case fromArgv:
		list = c.argv
	case anyKey:
		index = c.variant
	}
	if index < 1 || index > len(list) {
		return nil, false
	}
	return list[index-1], true
}

func (c *call) violates(g guard) bool {
	arg, ok := c.argument(g.left)
	return (ok && string(arg) == g.right.text) != g.equal
}
