package keyspace

import (
	"math"
	"time"

	"redlock-proxy/redlock"
)

// Unit is how a command writes an expiry.
type Unit uint8

const (
	NoUnit    Unit = iota
	Seconds        // EX, EXPIRE: from now
	Millis         // PX, PEXPIRE
	SecondsAt      // EXAT, EXPIREAT: Unix time
	MillisAt       // PXAT, PEXPIREAT
)

// InSeconds says that it is not in milliseconds, Absolute that it is Unix time.
func (u Unit) InSeconds() bool { return u == Seconds || u == SecondsAt }
func (u Unit) Absolute() bool  { return u == SecondsAt || u == MillisAt }

// Expiry is the expiry option of SET or GETEX.
type Expiry struct {
	Unit Unit
	Arg  []byte
	Kept bool // KEEPTTL of SET, PERSIST of GETEX
}

// option takes an option with an operand. The same one may come again, the
// last counts.
func (x *Expiry) option(name, operand []byte) bool {
	u := NoUnit
	switch string(name) {
	case "ex":
		u = Seconds
	case "px":
		u = Millis
	case "exat":
		u = SecondsAt
	case "pxat":
		u = MillisAt
	}
	if u == NoUnit || x.Kept || x.Unit != NoUnit && x.Unit != u {
		return false
	}
	x.Unit, x.Arg = u, operand
	return true
}

// keep takes the option that stands alone.
func (x *Expiry) keep() bool {
	x.Kept = x.Unit == NoUnit
	return x.Kept
}

// invalidExpire is Redis's text for an expiry out of its range.
func invalidExpire(command string) string {
	return "ERR invalid expire time in '" + command + "' command"
}

// Lifetime is the remaining time in milliseconds that the option means. It is
// zero or less only if an absolute time is in the past. As in Redis a number
// below 1 and whatever overflows its clock is an error.
func (x *Expiry) Lifetime(command string, wall func() time.Time) (ms int64, errText string) {
	n, ok := ParseInt(x.Arg)
	if !ok {
		return 0, NotInteger
	}
	if n <= 0 {
		return 0, invalidExpire(command)
	}
	return x.Unit.Remaining(n, command, wall)
}

// Remaining is the remaining time in milliseconds that the number n means. It
// may be zero or less, which expires a key at once.
func (u Unit) Remaining(n int64, command string, wall func() time.Time) (ms int64, errText string) {
	if u.InSeconds() {
		if n > math.MaxInt64/1000 || n < math.MinInt64/1000 {
			return 0, invalidExpire(command)
		}
		n *= 1000
	}
	switch {
	case u.Absolute():
		now := wall().UnixMilli()
		return max(n, math.MinInt64+now) - now, ""
	case n > math.MaxInt64/2 && n > math.MaxInt64-wall().UnixMilli():
		return 0, invalidExpire(command) // Redis stores the sum
	}
	return n, ""
}

// ParseExpire reads EXPIRE or a similar command, whose time is in this unit. ms is as in
// [Unit.Remaining].
func (u Unit) ParseExpire(args [][]byte, command string, wall func() time.Time) (ms int64, flags ExpireFlags, errText string) {
	if flags, errText = ParseExpireFlags(args[3:]); errText != "" {
		return 0, 0, errText
	}
	n, ok := ParseInt(args[2])
	if !ok {
		return 0, 0, NotInteger
	}
	ms, errText = u.Remaining(n, command, wall)
	return ms, flags, errText
}

// Report converts the milliseconds that a key has left to this unit, as TTL and similar commands do.
func (u Unit) Report(ms int64, wall func() time.Time) int64 {
	if ms == redlock.NoTTL {
		return -1
	}
	if u.Absolute() {
		now := wall().UnixMilli()
		ms = now + min(ms, math.MaxInt64-now)
	}
	if u.InSeconds() {
		return ms/1000 + (ms%1000+500)/1000 // Redis rounds half a second up
	}
	return ms
}

// ttl is the time in milliseconds that the option of a command means: none is 0. It is
// less than 0 if an absolute time is over.
func (k *Keys) ttl(x *Expiry, command string) (ms int64, errText string) {
	if x.Unit == NoUnit {
		return 0, ""
	}
	if ms, errText = x.Lifetime(command, k.wall); ms == 0 {
		ms = -1
	}
	return ms, errText
}

func (k *Keys) wall() time.Time { return k.now }

// shown is what PTTL returns of a key. One in its grace is there for the last moment.
func (k *Keys) shown(e *entry) int64 {
	if e.ttl == 0 {
		return -1
	}
	if e.left < e.ttl && k.scope != nil && k.scope.Padding != nil {
		return max(min(e.left, e.ttl-k.scope.Padding(e.ttl)), 1)
	}
	return max(e.left, 1)
}

// ttlIn is TTL and its like: when a key ends, from now on or as Unix time.
func ttlIn(u Unit) func(*Keys, [][]byte) Reply {
	return func(k *Keys, args [][]byte) Reply {
		e, _ := k.find(args[1], anyKind)
		if e == nil {
			return integer(-2)
		}
		if e.ttl != 0 && k.scope != nil {
			k.scope.ShowedTTL = true
		}
		return integer(u.Report(k.shown(e), k.wall))
	}
}

// expireBy is EXPIRE and its like: key time [NX | XX | GT | LT].
func expireBy(unit Unit, command string) func(*Keys, [][]byte) Reply {
	return func(k *Keys, args [][]byte) Reply {
		ttl, flags, errText := unit.ParseExpire(args, command, k.wall)
		if errText != "" {
			return fault(errText)
		}
		e, _ := k.find(args[1], anyKind)
		if e == nil || !flags.Met(k.shown(e), ttl) {
			return integer(0)
		}
		k.expire(args[1], e, ttl)
		return integer(1)
	}
}

func persist(k *Keys, args [][]byte) Reply {
	e, _ := k.find(args[1], anyKind)
	if e == nil || e.ttl == 0 {
		return integer(0)
	}
	e.ttl, e.left = 0, 0
	k.touch(args[1])
	return integer(1)
}
