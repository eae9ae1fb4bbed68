package commands

import (
	"slices"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/glob"
	"redlock-proxy/proxy/internal/scriptkeys"
)

// ListingForecast tells whether the masters may refuse a script or a transaction because it calls KEYS
// and adds something. It does not know which keys exist, so every store counts. The zero value is
// ready to use.
type ListingForecast struct {
	lists   bool
	pattern string   // of the first KEYS
	stores  bool     // a command other than a push adds something
	pushed  [][]byte // the lists that get an element
}

// maxForecastName bounds the bytes of a pattern or a key that are matched, because matching takes
// time in proportion to the product of both lengths.
const maxForecastName = 256

// Add notes a command that has run, or that may run. It keeps parts of args.
func (f *ListingForecast) Add(args [][]byte) {
	if descriptor.Named(args[0]).Name == "keys" && len(args) > 1 && !f.lists {
		f.lists = true
		f.pattern = string(args[1][:min(len(args[1]), maxForecastName)])
	}
	targets, pushes := targetsOf(args)
	if len(targets) == 0 {
		return
	}
	if pushes {
		f.pushed = append(f.pushed, targets[0][:min(len(targets[0]), maxForecastName)])
	} else {
		f.stores = true
	}
}

// AddScript notes every command that one call of a script may run, if KEYS is among them.
func (f *ListingForecast) AddScript(s *scriptkeys.Script, keys, argv [][]byte) {
	isKeys := func(name []byte, _ bool) bool { return descriptor.Named(name).Name == "keys" }
	if s.FindCommand(keys, argv, isKeys) != nil {
		s.EachCommand(keys, argv, f.Add)
	}
}

// MayAdd reports whether the commands so far call KEYS, and may add something that the masters refuse.
func (f *ListingForecast) MayAdd() bool {
	if !f.lists {
		return false
	}
	return f.stores || slices.ContainsFunc(f.pushed, func(key []byte) bool { return glob.Match(f.pattern, key) })
}
