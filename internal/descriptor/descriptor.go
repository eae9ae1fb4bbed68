// Package descriptor describes each command once. Dispatch, argument checks, key
// extraction, ACL rules, lock recognition and the replies of COMMAND all derive from its table.
package descriptor

import (
	"cmp"
	"slices"
	"strings"
)

// Route says what executes a command.
type Route uint8

const (
	Unknown  Route = iota // not served; the data backend gets it, if there is one
	Keys                  // the masters, or the data backend for non-lock keys
	Blocking              // like Keys, but it may wait for an element
	Proxy                 // package admin, always
	Server                // the data backend if it is reachable, otherwise package admin
	Admin                 // package admin, unless its arguments send it to the data backend
	Sub                   // a subcommand, which follows its container
)

// Descriptor describes a command or a subcommand.
type Descriptor struct {
	Name       string // in lower case, such as "get" or "client|id"
	Arity      int    // number of arguments including the name; -n means at least n
	Route      Route
	Keys       KeySpec
	Effects    Effect
	Categories string // ACL categories, separated by spaces; a subcommand also has its container's
	Doc        Doc    // zero if COMMAND does not list it
}

// Doc is what only COMMAND needs.
type Doc struct{ Flags, Group, Since, Summary string }

// MaxName is greater than the length of every name.
const MaxName = 32

var byName = func() map[string]*Descriptor {
	index := make(map[string]*Descriptor, len(table))
	for _, d := range slices.Concat(table, unserved) {
		index[d.Name] = &d
	}
	return index
}()

// All returns the served commands, sorted by name. Callers must not modify any descriptor.
func All() []Descriptor { return table }

var unknown Descriptor

// Named returns the descriptor of a command named in any case, or an empty one. It does not allocate.
func Named(name []byte) *Descriptor {
	var buf [MaxName]byte
	if d := lookup(buf[:copy(buf[:], name)]); d != nil && d.Route != Sub {
		return d
	}
	return &unknown
}

// For is [Named] for a call. If that names a subcommand, it returns the subcommand's descriptor.
func For(args [][]byte) *Descriptor {
	if len(args) == 0 {
		return &unknown
	}
	d := Named(args[0])
	if d.Route == Unknown || d.HasKeys() || len(args) == 1 {
		return d
	}
	var buf [MaxName]byte
	n := copy(buf[:], d.Name)
	n += copy(buf[n:], "|")
	n += copy(buf[n:], args[1])
	return cmp.Or(lookup(buf[:n]), d)
}

// lookup folds name in place. Package resp imports this one, so resp.Fold is not available.
func lookup(name []byte) *Descriptor {
	for i, c := range name {
		if 'A' <= c && c <= 'Z' {
			name[i] += 'a' - 'A'
		}
	}
	return byName[string(name)]
}

// RouteOf returns the route of a command named in any case.
func RouteOf(name []byte) Route { return Named(name).Route }

// Does reports whether the command has at least one of some effects.
func (d *Descriptor) Does(effects Effect) bool { return d.Effects.Any(effects) }

// HasKeys reports whether the command takes keys.
func (d *Descriptor) HasKeys() bool { return d.Keys != noKeys }

// In reports whether the descriptor names an ACL category.
func (d *Descriptor) In(category string) bool {
	for name := range strings.SplitSeq(d.Categories, " ") {
		if name == category {
			return true
		}
	}
	return false
}

// Of returns the descriptor for a handler. It panics if there is none.
func Of(name string) *Descriptor {
	if byName[name] == nil || byName[name].Route == Unknown {
		panic("command " + name + " has a handler but no descriptor")
	}
	return byName[name]
}

// Bind combines each handler with its descriptor, so that one lookup finds both.
func Bind[H, C any](combine func(*Descriptor, H) C, handlers map[string]H) map[string]C {
	bound := make(map[string]C, len(handlers))
	for name, h := range handlers {
		bound[name] = combine(Of(name), h)
	}
	return bound
}
