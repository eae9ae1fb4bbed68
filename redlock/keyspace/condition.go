package keyspace

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"

	"github.com/zeebo/xxh3"

	"redlock-proxy/internal/catalog"
)

// What newer servers compare before they write: SET … IFEQ, DELEX and DIGEST of Redis
// 8.4, DELIFEQ of Valkey 9.0.

// DigestLength is that of a digest.
const DigestLength = 16

// BadDigest is what Redis says, if the key exists, to an operand that cannot be a digest.
const BadDigest = "ERR digest must be exactly 16 hexadecimal characters"

// Texts of DELEX. For a list, hash, … it has one of its own.
const (
	DelexWrongType = "ERR Key should be of string type if conditions are specified"
	BadCondition   = "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE"
)

// DigestOf is the digest of a string: XXH3 with 64 bits, in hexadecimal digits.
func DigestOf(text []byte) (d [DigestLength]byte) {
	var sum [DigestLength / 2]byte
	binary.BigEndian.PutUint64(sum[:], xxh3.Hash(text))
	hex.Encode(d[:], sum[:])
	return d
}

// HasDigest reports whether a string has the digest, written in any case.
func HasDigest(text, digest []byte) bool {
	d := DigestOf(text)
	return bytes.EqualFold(d[:], digest)
}

func digest(k *Keys, args [][]byte) Reply {
	r := get(k, args)
	if r.Kind == Bulk {
		d := DigestOf(r.Text)
		r.Text = d[:]
	}
	return r
}

// delex is DELEX key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest].
func delex(k *Keys, args [][]byte) Reply {
	switch len(args) {
	case 2:
		return del(k, args)
	case 4:
	default:
		return fault(catalog.WrongArity("delex"))
	}
	c := ConditionOf(bytes.ToLower(args[2]))
	return k.deleteIf(args[1], c, args[3], DelexWrongType)
}

func delIfEq(k *Keys, args [][]byte) Reply {
	return k.deleteIf(args[1], IfEqual, args[2], WrongType)
}

func (k *Keys) deleteIf(name []byte, c Condition, operand []byte, wrong string) Reply {
	e, ok := k.find(name, kindString)
	switch {
	case !ok:
		return fault(wrong)
	case e == nil:
		return integer(0)
	case c == Always:
		return fault(BadCondition)
	}
	met, errText := c.met(e.text, operand)
	switch {
	case errText != "":
		return fault(errText)
	case met:
		k.remove(name)
	}
	return flag(met)
}
