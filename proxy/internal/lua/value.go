package lua

import (
	"bytes"
	"math"
	"strconv"
	"strings"

	"redlock-proxy/resp"
)

// Kind is the type of a [Value].
type Kind uint8

// The kinds of values.
const (
	KindNil Kind = iota
	KindBoolean
	KindNumber
	KindString
	KindTable
	KindFunction
	KindNull // cjson.null, a userdata

	// Of these the content is not known yet. Such a value has a Lua type and is
	// true in a condition; what a string is equal to says [Host.Same], to which its
	// Num names it. Any other use of its content ends the run with [ErrUnknown]. A
	// number that nobody can learn has a Str, for [Host.Unlearnable].
	KindUnknownString
	KindUnknownNumber

	// Something that Redis offers to scripts and we do not; its name is in
	// Str. Using it refuses the script.
	KindOutside
)

// Value is a Lua value. Strings are never modified in place, so they share
// memory with arguments, literals and each other.
type Value struct {
	Kind  Kind
	Num   float64 // a number; 1 for true, 0 for false
	Str   []byte
	Table *Table
	Func  *Func
}

// Bool, Num, Str and Tab make values.
func Bool(b bool) Value {
	if b {
		return Value{Kind: KindBoolean, Num: 1}
	}
	return Value{Kind: KindBoolean}
}

func Num(f float64) Value { return Value{Kind: KindNumber, Num: f} }

func Str(b []byte) Value { return Value{Kind: KindString, Str: b} }

func Tab(t *Table) Value { return Value{Kind: KindTable, Table: t} }

// truthy is what a condition makes of v: all but nil and false is true.
func (v *Value) truthy() bool {
	return v.Kind != KindNil && (v.Kind != KindBoolean || v.Num != 0)
}

// Unknown says that v stands for content that is not known in this run.
func (v *Value) Unknown() bool {
	return v.Kind == KindUnknownString || v.Kind == KindUnknownNumber
}

var typeNames = [...]string{
	KindNil: "nil", KindBoolean: "boolean", KindNumber: "number", KindString: "string",
	KindTable: "table", KindFunction: "function", KindNull: "userdata",
	KindUnknownString: "string", KindUnknownNumber: "number", KindOutside: "function",
}

// typeName is what Lua's type returns.
func (v *Value) typeName() string { return typeNames[v.Kind] }

// rawEqual compares two values that are both known. The fields that a kind does not use are zero.
func rawEqual(a, b *Value) bool {
	return a.Kind == b.Kind && a.Num == b.Num && a.Table == b.Table && a.Func == b.Func && bytes.Equal(a.Str, b.Str)
}

// Number converts as arithmetic does: strings that spell a number are one.
func (v *Value) Number() (float64, bool) {
	switch v.Kind {
	case KindNumber:
		return v.Num, true
	case KindString:
		return parseNumber(v.Str)
	}
	return 0, false
}

// Text converts as concatenation does: numbers have a text too.
func (v *Value) Text() ([]byte, bool) {
	switch v.Kind {
	case KindString:
		return v.Str, true
	case KindNumber:
		return appendNumber(nil, v.Num), true
	}
	return nil, false
}

// Argument converts v to an argument of redis.call, as Redis 8 does. Unlike [Value.Text],
// it keeps the full precision of a number.
func (v *Value) Argument() ([]byte, bool) {
	switch {
	case v.Kind != KindNumber:
		return v.Str, v.Kind == KindString
	case v.Num == 0: // a score keeps the sign of zero, but an argument does not
		return []byte("0"), true
	case math.IsNaN(v.Num): // an argument keeps the sign of NaN, but a double reply does not
		return v.Text()
	}
	return resp.AppendFloat(nil, v.Num), true
}

// Int64 cuts a number as C does on the machines that Redis runs on: what does
// not fit, and what is no number, becomes the smallest integer.
func (v *Value) Int64() int64 {
	if v.Num >= math.MinInt64 && v.Num < math.MaxInt64 {
		return int64(v.Num)
	}
	return math.MinInt64
}

// maxNumeral bounds the texts taken for a number.
const maxNumeral = 256

// parseNumber reads a number as Lua 5.1's tonumber does with C's strtod:
// spaces around it, hexadecimal, "inf" and "nan" are accepted.
func parseNumber(b []byte) (float64, bool) {
	if len(b) == 1 && '0' <= b[0] && b[0] <= '9' {
		return float64(b[0] - '0'), true
	}
	s := strings.Trim(string(b[:min(len(b), maxNumeral+1)]), " \t\n\v\f\r")
	if s == "" || len(s) > maxNumeral || strings.ContainsAny(s, "_") {
		return 0, false
	}
	digits, negative := strings.CutPrefix(s, "-")
	if !negative {
		digits = strings.TrimPrefix(s, "+")
	}
	if len(digits) > 2 && digits[0] == '0' && digits[1]|0x20 == 'x' && !strings.ContainsAny(digits, "pP.") {
		n, err := strconv.ParseUint(digits[2:], 16, 64)
		if negative {
			return -float64(n), err == nil
		}
		return float64(n), err == nil
	}
	f, err := strconv.ParseFloat(s, 64)
	return f, err == nil || math.IsInf(f, 0)
}

// appendNumber formats like C's "%.14g", which Lua uses to convert a number to a string.
func appendNumber(dst []byte, f float64) []byte {
	switch {
	case f == math.Trunc(f) && math.Abs(f) < 1e14 && f != 0: // an integer has no -0
		return strconv.AppendInt(dst, int64(f), 10)
	case math.IsInf(f, 1):
		return append(dst, "inf"...)
	case math.IsInf(f, -1):
		return append(dst, "-inf"...)
	case math.IsNaN(f):
		if math.Signbit(f) {
			return append(dst, "-nan"...)
		}
		return append(dst, "nan"...)
	}
	return strconv.AppendFloat(dst, f, 'g', 14, 64)
}

// nth is values[i], or Lua's nil if the list is too short.
func nth[T Value | Symbol](values []T, i int) (v T) {
	if i < len(values) {
		v = values[i]
	}
	return v
}
