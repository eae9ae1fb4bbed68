package admin

import (
	"redlock-proxy/proxy/internal/wire"
	"redlock-proxy/resp"
)

// CLIENT TRACKING lets a client cache what it reads until it is told that it has
// changed. A lock changes by running out, and through other proxies: nobody could
// tell in time. So what was read is declared stale right behind the reply, and
// clients that cache by default, as rueidis does, are as correct as without.
//
// Whoever wants to be told of changes instead (BCAST), as a waiter for a lock does,
// is refused: it would sleep.

// tracking is what a client has asked for.
type tracking struct {
	on    bool
	optIn bool // only what follows CLIENT CACHING YES
	next  bool // CLIENT CACHING YES was said
}

// Texts of Redis, and why the rest of tracking is refused.
const (
	errCachingOff  = "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled"
	errOptInAndOut = "ERR You can't specify both OPTIN mode and OPTOUT mode"

	whyNoPush      = "invalidation messages need RESP3; send HELLO 3, or disable client-side caching in the client"
	whyNoBroadcast = "expiries and writes through other proxies are not broadcast; disable client-side caching in the client and poll instead"
)

// clientTracking answers CLIENT TRACKING ON|OFF [OPTIN] [OPTOUT] [NOLOOP].
func clientTracking(_ *Commands, c *Client, args [][]byte, dst []byte) []byte {
	t := tracking{on: is(args[2], "on")}
	if !t.on && !is(args[2], "off") {
		return resp.AppendError(dst, errSyntax)
	}
	optOut := false
	for _, option := range args[3:] {
		switch {
		case is(option, "optin"):
			t.optIn = true
		case is(option, "optout"):
			optOut = true
		case is(option, "noloop"):
		case is(option, "bcast"), is(option, "prefix"), is(option, "redirect"):
			return c.appendRefusal(dst, "CLIENT TRACKING with "+upper(option), whyNoBroadcast)
		default:
			return resp.AppendError(dst, errSyntax)
		}
	}
	switch {
	case t.optIn && optOut:
		return resp.AppendError(dst, errOptInAndOut)
	case t.on && c.Proto != 3:
		return c.appendRefusal(dst, "CLIENT TRACKING in RESP2", whyNoPush)
	}
	c.set(func(c *Client) { c.tracking = t })
	return resp.AppendStatus(dst, "OK")
}

// clientCaching answers CLIENT CACHING YES|NO.
func clientCaching(_ *Commands, c *Client, args [][]byte, dst []byte) []byte {
	switch {
	case !c.tracking.on:
		return resp.AppendError(dst, errCachingOff)
	case !is(args[2], "yes") && !is(args[2], "no"):
		return resp.AppendError(dst, errSyntax)
	}
	c.tracking.next = is(args[2], "yes")
	return resp.AppendStatus(dst, "OK")
}

// clientTrackingInfo answers CLIENT TRACKINGINFO.
func clientTrackingInfo(_ *Commands, c *Client, _ [][]byte, dst []byte) []byte {
	flags, redirect := []string{"off"}, int64(-1)
	if c.tracking.on {
		flags, redirect = []string{"on"}, 0
	}
	if c.tracking.optIn {
		flags = append(flags, "optin")
	}
	dst = resp.AppendMap(dst, c.Proto, 3)
	dst = resp.AppendSet(resp.AppendBulkString(dst, "flags"), c.Proto, len(flags))
	dst = wire.AppendStrings(dst, flags...)
	dst = resp.AppendInt(resp.AppendBulkString(dst, "redirect"), redirect)
	return resp.AppendArray(resp.AppendBulkString(dst, "prefixes"), 0)
}

// Tracks reports whether CLIENT TRACKING is on.
func (c *Client) Tracks() bool { return c.tracking.on }

// MayCache reports whether the client may cache the reply to the lock command that
// is being started.
func (c *Client) MayCache() bool {
	t := &c.tracking
	may := t.on && (t.next || !t.optIn) && c.Proto == 3
	t.next = false
	return may
}
