package admin

import (
	"slices"
	"strings"

	"redlock-proxy/proxy/internal/tracking"
	"redlock-proxy/proxy/internal/wire"
	"redlock-proxy/resp"
)

// With a data backend, package forward serves CLIENT TRACKING. Without one there are only lock keys,
// whose changes nobody announces. A client that waits for such an announcement (BCAST) is refused,
// because it would sleep.

// Texts of Redis, and why the rest of tracking is refused.
const (
	errCachingOff = "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled"

	whyNoPush      = "invalidation messages need RESP3; send HELLO 3, or disable client-side caching in the client"
	whyNoBroadcast = "expiries and writes through other proxies are not broadcast; disable client-side caching in the client and poll instead"
)

// clientTracking answers CLIENT TRACKING ON|OFF [OPTIN] [OPTOUT] [NOLOOP].
func clientTracking(_ *Commands, c *Client, args [][]byte, dst []byte) []byte {
	r, errText := tracking.Parse(args[2:], c.tracking.Request())
	switch {
	case is(args[2], "on") && slices.ContainsFunc(args[3:], func(arg []byte) bool { return is(arg, "bcast") }):
		return c.appendRefusal(dst, "CLIENT TRACKING with BCAST", whyNoBroadcast)
	case errText != "":
		return resp.AppendError(dst, errText)
	case r == nil:
	case r.Redirect != 0:
		return c.appendRefusal(dst, "CLIENT TRACKING with REDIRECT", whyNoBroadcast)
	case c.Proto != 3:
		return c.appendRefusal(dst, "CLIENT TRACKING in RESP2", whyNoPush)
	}
	c.tracking.Set(r)
	return resp.AppendStatus(dst, "OK")
}

// clientCaching answers CLIENT CACHING YES|NO.
func clientCaching(_ *Commands, c *Client, args [][]byte, dst []byte) []byte {
	switch {
	case !c.Tracks():
		return resp.AppendError(dst, errCachingOff)
	case !is(args[2], "yes") && !is(args[2], "no"):
		return resp.AppendError(dst, errSyntax)
	}
	c.tracking.Caching = strings.ToLower(string(args[2]))
	return resp.AppendStatus(dst, "OK")
}

// clientTrackingInfo answers CLIENT TRACKINGINFO.
func clientTrackingInfo(_ *Commands, c *Client, _ [][]byte, dst []byte) []byte {
	flags, prefixes := []string{"off"}, []string(nil)
	if r := c.tracking.Request(); r != nil {
		flags, prefixes = []string{"on"}, r.Prefixes
		for _, flag := range []struct {
			name string
			set  bool
		}{
			{"bcast", r.Broadcast}, {"optin", r.OptIn}, {"caching-yes", r.OptIn && c.tracking.Caching == "yes"},
			{"optout", r.OptOut}, {"caching-no", r.OptOut && c.tracking.Caching == "no"}, {"noloop", r.NoLoop},
		} {
			if flag.set {
				flags = append(flags, flag.name)
			}
		}
	}
	dst = resp.AppendMap(dst, c.Proto, 3)
	dst = resp.AppendSet(resp.AppendBulkString(dst, "flags"), c.Proto, len(flags))
	dst = wire.AppendStrings(dst, flags...)
	dst = resp.AppendInt(resp.AppendBulkString(dst, "redirect"), c.redirect())
	return wire.AppendList(resp.AppendBulkString(dst, "prefixes"), prefixes...)
}

// clientGetRedir answers CLIENT GETREDIR.
func clientGetRedir(_ *Commands, c *Client, _ [][]byte, dst []byte) []byte {
	return resp.AppendInt(dst, c.redirect())
}

// redirect returns the ID of the client that gets the invalidations, 0 for this one, or -1.
func (c *Client) redirect() int64 {
	if r := c.tracking.Request(); r != nil {
		return r.Redirect
	}
	return -1
}

// TrackingState returns a pointer to the client's state of CLIENT TRACKING.
func (c *Client) TrackingState() *tracking.State { return &c.tracking }

// Tracks reports whether CLIENT TRACKING is on.
func (c *Client) Tracks() bool { return c.tracking.Request() != nil }

// MayCache reports whether the client may cache the reply to the lock command that
// is being started.
func (c *Client) MayCache() bool {
	may := c.tracking.WillCache(c.Proto)
	c.tracking.Caching = ""
	return may
}
