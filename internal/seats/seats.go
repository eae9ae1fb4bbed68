// Package seats lets Redis servers count the subscribers behind proxies. It does no I/O.
//
// A server sees a proxy as one subscriber of a channel. So the proxy also subscribes to seats:
// silent channels that stand for the binary digits of its number of subscribers. The server stores
// nothing. A paused proxy keeps its seats, and a dead one loses them with its connection.
//
//   - A proxy takes its new seats before it leaves the old ones, so a count is never too low.
//   - On each connection, a proxy subscribes to its presence once it has restored all its seats.
//     A master that lacks the presence says nothing about that proxy.
//   - A subscription is confirmed when a quorum has its seats and the presence. [Merge] drops a
//     subscriber only if a quorum denies it, so the later of two subscribers counts both.
//   - A connection without seats counts as one subscriber. It belongs to a direct client.
package seats

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"strconv"

	"redlock-proxy/internal/keyname"
)

// Prefix begins the name of every seat, presence and carrier.
const Prefix = keyname.ReservedPrefix + "seat:"

// count.lua has the same numbers.
const (
	digits    = 20
	lowDigits = 3
)

// Presence is the name of a proxy's presence, which also begins the names of its seats.
type Presence string

// Shared is the presence of every proxy on a single server. Its answers need no merging, so the
// proxies share their seats, and the server adds them up. The first subscriber needs no seat there.
const Shared Presence = Prefix

// NewPresence returns a presence for the masters. It is a shard channel, of which they have few,
// so they can list the proxies quickly.
func NewPresence() Presence { return Presence(Prefix + rand.Text()[:12] + ":") }

// CarrierPrefix begins the name of each ordinary channel that carries a client's shard channel on
// the masters. As shard channels, thousands of them would slow down every listing of the presences.
const CarrierPrefix = Prefix + "shard:"

// Carrier returns the channel that a server has for a client's channel.
func (p Presence) Carrier(channel string, shard bool) (name string, isShard bool) {
	if shard && p != Shared {
		return CarrierPrefix + channel, false
	}
	return channel, shard
}

// Key stands for a channel in the names of its seats, and has a fixed length.
type Key string

// KeyOf returns the key of a channel or a shard channel.
func KeyOf(channel string, shard bool) Key {
	sum, kind := sha256.Sum256([]byte(channel)), ":c"
	if shard {
		kind = ":s"
	}
	return Key(base64.RawURLEncoding.EncodeToString(sum[:15]) + kind)
}

// Set has a bit for each seat of one channel. Seat k stands for 2^(k-1) subscribers.
// Seat 0 says that the low digits are not all, so a master usually need not read the others.
type Set uint32

// For returns the seats of a positive number of subscribers.
func (p Presence) For(subscribers int) Set {
	n := Set(min(subscribers, 1<<digits-1))
	switch {
	case p == Shared:
		return (n - 1) << 1
	case n>>lowDigits > 0:
		return n<<1 | 1
	}
	return n << 1
}

// Names returns the channels of some seats.
func (p Presence) Names(key Key, seats Set) (names []string) {
	for k := 0; seats>>k > 0; k++ {
		if seats>>k&1 == 1 {
			names = append(names, string(p)+string(key)+strconv.Itoa(k))
		}
	}
	return names
}
