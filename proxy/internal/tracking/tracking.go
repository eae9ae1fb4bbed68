// Package tracking holds what a client has requested with CLIENT TRACKING and CLIENT CACHING.
//
// Whatever a client may cache must be invalidated once it has changed. The data backend does that
// for its own keys (package forward). Nothing announces that a lock key has expired or has changed
// through another proxy, so a reply about one is invalidated at once (package pipeline).
package tracking

import (
	"slices"
	"strings"
	"sync/atomic"

	"redlock-proxy/redlock/keyspace"
)

// Request is a CLIENT TRACKING ON. It is not modified once a [State] has it.
type Request struct {
	OptIn, OptOut, NoLoop, Broadcast bool

	Redirect int64    // the ID of the client that gets the invalidations, or 0
	Prefixes []string // including those of earlier requests
	Added    []string // the prefixes that this request has named
	Options  []string // those without an argument
	Target   Target   // gets the invalidations; nil without a data backend
}

// Target is a client that receives invalidations. Any goroutine may call its methods.
type Target interface {
	// Invalidate sends a push message, which is encoded in RESP3 and not retained. It reports
	// false if the client has left.
	Invalidate(push []byte) bool
	// BroadcastLost disconnects the client, because it will miss invalidations from now on.
	BroadcastLost()
	// AddFeed makes the client's replies and messages follow the invalidations of a feed.
	AddFeed(Feed)
	RemoveFeed(Feed)
}

// Feed is a source of invalidations for a client's cache.
type Feed interface {
	// Sync returns once the invalidations of all earlier writes are queued. If the source is slow, it
	// queues an invalidation of all keys instead. It may be called concurrently.
	Sync()
	// Redirected reports whether the invalidations have a backend connection of their own.
	Redirected() bool
}

// Redis's error replies.
const (
	errSyntax       = "ERR syntax error"
	errTwoRedirects = "ERR A client can only redirect to a single other client"
	errPrefix       = "ERR PREFIX option requires BCAST mode to be enabled"
	errBroadcastOpt = "ERR OPTIN and OPTOUT are not compatible with BCAST"
	errBothOpts     = "ERR You can't specify both OPTIN mode and OPTOUT mode"
	switchAdvice    = " before disabling tracking for this client, and then re-enabling it with a different mode."

	// ErrNoTarget is the reply if REDIRECT names no client.
	ErrNoTarget = "ERR The client ID you want redirect to does not exist"
)

// Parse reads the arguments after CLIENT TRACKING, of which there must be at least one. It returns
// nil for OFF. current is the request in force, or nil.
func Parse(args [][]byte, current *Request) (_ *Request, errText string) {
	r, mode := new(Request), strings.ToLower(string(args[0]))
	switch errText = r.parseOptions(args[1:]); {
	case errText != "" || mode == "off":
		return nil, errText
	case mode != "on":
		return nil, errSyntax
	case r.Prefixes != nil && !r.Broadcast:
		return nil, errPrefix
	case current != nil && current.Broadcast != r.Broadcast:
		return nil, "ERR You can't switch BCAST mode on/off" + switchAdvice
	case r.Broadcast && (r.OptIn || r.OptOut):
		return nil, errBroadcastOpt
	case r.OptIn && r.OptOut:
		return nil, errBothOpts
	case current != nil && r.reversesOptMode(current):
		return nil, "ERR You can't switch OPTIN/OPTOUT mode" + switchAdvice
	case r.Broadcast && r.Prefixes == nil:
		r.Prefixes = []string{""}
	}
	if current != nil {
		r.Prefixes = append(r.Prefixes, current.Prefixes...)
	}
	slices.Sort(r.Prefixes)
	r.Prefixes = slices.Compact(r.Prefixes)
	return r, ""
}

// reversesOptMode reports whether a request changes OPTIN to OPTOUT, or OPTOUT to OPTIN.
func (r *Request) reversesOptMode(current *Request) bool {
	return r.OptIn && current.OptOut || r.OptOut && current.OptIn
}

func (r *Request) parseOptions(args [][]byte) (errText string) {
	switches := map[string]*bool{"optin": &r.OptIn, "optout": &r.OptOut, "noloop": &r.NoLoop, "bcast": &r.Broadcast}
	for ; len(args) > 0; args = args[1:] {
		switch option := strings.ToLower(string(args[0])); {
		case switches[option] != nil:
			*switches[option], r.Options = true, append(r.Options, option)
		case len(args) < 2 || option != "prefix" && option != "redirect":
			return errSyntax
		case option == "prefix":
			args = args[1:]
			r.Prefixes, r.Added = append(r.Prefixes, string(args[0])), append(r.Added, string(args[0]))
		case r.Redirect != 0:
			return errTwoRedirects
		default:
			args = args[1:]
			var ok bool
			if r.Redirect, ok = keyspace.ParseInt(args[0]); !ok {
				return keyspace.NotInteger
			} else if r.Redirect == 0 {
				return ErrNoTarget
			}
		}
	}
	return ""
}

// State is the tracking of one client. The zero value is off. Only the connection's reader may
// use it, except for [State.Request].
type State struct {
	request atomic.Pointer[Request]

	// Caching is "yes" or "no" if CLIENT CACHING applies to the next command on keys.
	Caching string
}

// Request returns the request in force, or nil.
func (s *State) Request() *Request { return s.request.Load() }

// Set puts a request in force. Nil turns tracking off.
func (s *State) Set(r *Request) {
	s.request.Store(r)
	s.Caching = ""
}

// WillCache reports whether the client may cache the next reply about keys, given its RESP version.
// It ignores CLIENT CACHING NO, which costs only an unneeded invalidation.
func (s *State) WillCache(proto int) bool {
	r := s.Request()
	if r == nil {
		return false
	}
	if r.OptIn && s.Caching != "yes" {
		return false
	}
	// RESP2 has no push messages, so its invalidations need a REDIRECT target.
	return proto == 3 || r.Redirect != 0
}
