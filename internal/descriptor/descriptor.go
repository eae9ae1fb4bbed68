// Package descriptor describes each command once. Dispatch, argument checks, key
// extraction, ACL rules and the replies of COMMAND all derive from its table.
package descriptor

import (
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
	Categories string // ACL categories, separated by spaces; a subcommand also has its container's
	Doc        Doc    // zero if COMMAND does not list it
}

// KeySpec gives the positions of the keys, as COMMAND INFO does.
type KeySpec struct{ First, Last, Step int }

// Doc is what only COMMAND needs.
type Doc struct{ Flags, Group, Since, Summary string }

// MaxName is greater than the length of every name.
const MaxName = 32

var byName = func() map[string]*Descriptor {
	index := make(map[string]*Descriptor, len(table))
	for i := range table {
		index[table[i].Name] = &table[i]
	}
	return index
}()

// All returns all descriptors, sorted by name. The caller must not modify them.
func All() []Descriptor { return table }

// RouteOf returns the route of a command named in any case. It does not allocate.
func RouteOf(name []byte) Route {
	var buf [MaxName]byte
	lower := buf[:copy(buf[:], name)] // package resp imports this one, so no resp.Fold
	for i, c := range lower {
		if 'A' <= c && c <= 'Z' {
			lower[i] += 'a' - 'A'
		}
	}
	if d := byName[string(lower)]; d != nil {
		return d.Route
	}
	return Unknown
}

// In reports whether the descriptor names an ACL category.
func (d *Descriptor) In(category string) bool {
	return slices.Contains(strings.Fields(d.Categories), category)
}

// Of returns the descriptor for a handler. It panics if there is none.
func Of(name string) *Descriptor {
	if byName[name] == nil {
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
