package keyspace

import (
	"bytes"

	"redlock-proxy/redlock"
	"redlock-proxy/resp"
)

// The options of SET, GETEX and EXPIRE, for all who run these commands.

// Condition is when a SET writes, or a DELEX deletes.
type Condition uint8

const (
	Always Condition = iota
	IfAbsent
	IfExists
	IfEqual
	IfNotEqual
	IfDigest    // the value has the digest
	IfNotDigest // there is no value, or it has another
)

// ConditionOf is that of an option with an operand, its name in lower case; Always if
// there is no such option.
func ConditionOf(name []byte) Condition {
	switch string(name) {
	case "ifeq":
		return IfEqual
	case "ifne":
		return IfNotEqual
	case "ifdeq":
		return IfDigest
	case "ifdne":
		return IfNotDigest
	}
	return Always
}

// MetByNone reports whether it is met where there is no key.
func (c Condition) MetByNone() bool {
	return c == Always || c == IfAbsent || c == IfNotEqual || c == IfNotDigest
}

// met looks at a string that is there.
func (c Condition) met(text, operand []byte) (met bool, errText string) {
	switch c {
	case IfEqual, IfNotEqual:
		return bytes.Equal(text, operand) == (c == IfEqual), ""
	case IfDigest, IfNotDigest:
		if len(operand) != DigestLength {
			return false, BadDigest
		}
		return HasDigest(text, operand) == (c == IfDigest), ""
	}
	return c != IfAbsent, ""
}

// SetOptions is a parsed SET.
type SetOptions struct {
	Value   []byte
	When    Condition
	Operand []byte // what the value, or its digest, is compared with
	Get     bool
	Expiry
}

// Parse reads the options. Like Redis it takes one again if it does not
// contradict what came before (the last EX counts), and takes the operand of
// IFEQ whatever it looks like.
func (o *SetOptions) Parse(opts [][]byte) bool {
	var buf [len("keepttl")]byte
	for i := 0; i < len(opts); i++ {
		name := resp.Fold(buf[:], opts[i])
		if o.flag(name) {
			continue
		}
		i++
		if i == len(opts) || !o.option(name, opts[i]) {
			return false
		}
	}
	return true
}

// flag takes an option that stands alone.
func (o *SetOptions) flag(name []byte) bool {
	switch string(name) {
	case "nx":
		return o.only(IfAbsent)
	case "xx":
		return o.only(IfExists)
	case "get":
		o.Get = true
		return true
	case "keepttl":
		return o.keep()
	}
	return false
}

func (o *SetOptions) only(c Condition) bool {
	first := o.When == Always || o.When == c
	o.When = c
	return first
}

// option takes an option with an operand.
func (o *SetOptions) option(name, operand []byte) bool {
	c := ConditionOf(name)
	if c == Always {
		return o.Expiry.option(name, operand)
	}
	first := o.When == Always
	o.When, o.Operand = c, operand
	return first
}

// Compares reports whether the value has to be compared.
func (o *SetOptions) Compares() bool { return o.When >= IfEqual }

// ParseGetEx reads the options of GETEX.
func (x *Expiry) ParseGetEx(opts [][]byte) bool {
	var buf [len("persist")]byte
	for i := 0; i < len(opts); i++ {
		name := resp.Fold(buf[:], opts[i])
		if string(name) == "persist" && x.keep() {
			continue
		}
		i++
		if i == len(opts) || !x.option(name, opts[i]) {
			return false
		}
	}
	return true
}

// ExpireFlags are the conditions of EXPIRE and its like.
type ExpireFlags uint8

const (
	expireNX ExpireFlags = 1 << iota // only if there is no expiry
	expireXX                         // only if there is one
	expireGT                         // only to a later one; none is the latest
	expireLT                         // only to an earlier one
)

// ParseExpireFlags reads what follows the time. Redis does not call a wrong
// option a syntax error here.
func ParseExpireFlags(opts [][]byte) (flags ExpireFlags, errText string) {
	for _, opt := range opts {
		var buf [2]byte
		switch string(resp.Fold(buf[:], opt)) {
		case "nx":
			flags |= expireNX
		case "xx":
			flags |= expireXX
		case "gt":
			flags |= expireGT
		case "lt":
			flags |= expireLT
		default:
			return 0, "ERR Unsupported option " + string(opt)
		}
	}
	if flags&expireNX != 0 && flags != expireNX {
		return 0, "ERR NX and XX, GT or LT options at the same time are not compatible"
	}
	if flags&expireGT != 0 && flags&expireLT != 0 {
		return 0, "ERR GT and LT options at the same time are not compatible"
	}
	return flags, ""
}

// Met tells whether the conditions allow the step from one TTL, perhaps
// [redlock.NoTTL], to another.
func (f ExpireFlags) Met(from, to int64) bool {
	has := from != redlock.NoTTL
	switch {
	case f&expireNX != 0 && has, f&expireXX != 0 && !has, f&expireGT != 0 && (!has || to <= from):
		return false
	}
	return f&expireLT == 0 || !has || to < from
}
