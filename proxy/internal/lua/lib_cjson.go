package lua

import (
	"bytes"
	"math"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// maxJSONDepth is how deep cjson goes into tables and texts.
const maxJSONDepth = 1000

// JSONLibrary is Redis's cjson with its defaults, which scripts cannot change here.
func JSONLibrary() *Table {
	return Library(map[string]Value{
		"encode":   Builtin(jsonEncode),
		"decode":   Builtin(jsonDecode),
		"null":     {Kind: KindNull},
		"_NAME":    Str([]byte("cjson")),
		"_VERSION": Str([]byte("2.1.0")),
	}, "cjson.", "new encode_sparse_array encode_max_depth decode_max_depth encode_number_precision encode_keep_buffer encode_invalid_numbers decode_invalid_numbers")
}

func jsonEncode(m *Machine, args []Value) (Value, error) {
	if len(args) != 1 {
		return Value{}, m.argError(1, "encode", "expected 1 argument")
	}
	w := jsonWriter{attempt: attempt{m: m}}
	w.value(&args[0], 0)
	return Str(w.out), w.err
}

type jsonWriter struct {
	attempt
	out []byte
}

// cannot is the error for a value that JSON does not have.
func (w *jsonWriter) cannot(v *Value, why string) {
	w.throwf("Cannot serialise %s: %s", v.typeName(), why)
}

func (w *jsonWriter) value(v *Value, depth int) {
	before := len(w.out)
	switch v.Kind {
	case KindNil, KindNull:
		w.out = append(w.out, "null"...)
	case KindBoolean:
		w.out = strconv.AppendBool(w.out, v.Num != 0)
	case KindNumber:
		if math.IsInf(v.Num, 0) || math.IsNaN(v.Num) {
			w.cannot(v, "must not be NaN or Inf")
		}
		w.out = appendNumber(w.out, v.Num)
	case KindString:
		w.out = appendJSONString(w.out, v.Str)
	case KindTable:
		w.table(v, depth+1)
		return
	case KindUnknownString, KindUnknownNumber:
		w.err = w.m.Needs(v)
	default:
		w.cannot(v, "type not supported")
	}
	w.make(len(w.out) - before)
}

func appendJSONString(out, s []byte) []byte {
	const hex = "0123456789abcdef"
	out = append(out, '"')
	for _, c := range s {
		if i := strings.IndexByte("\"\\/\b\f\n\r\t", c); i >= 0 {
			out = append(out, '\\', `"\/bfnrt`[i])
		} else if c < ' ' || c == 127 {
			out = append(out, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		} else {
			out = append(out, c)
		}
	}
	return append(out, '"')
}

func (w *jsonWriter) table(v *Value, depth int) {
	if depth > maxJSONDepth {
		w.throwf("Cannot serialise, excessive nesting (%d)", depth)
	}
	length := w.length(v)
	if length == 0 {
		w.object(v.Table, depth)
		return
	}
	for i := 0; i < length && w.err == nil; i++ {
		w.out = append(w.out, "[,"[min(i, 1)])
		item := v.Table.item(i + 1)
		w.value(&item, depth)
	}
	w.out = append(w.out, ']')
	w.make(length + 1)
}

// length is that of the array which a table is, or 0 for an object.
func (w *jsonWriter) length(v *Value) int {
	const sparse, few = 2, 10 // an array has no more nils than items, or is short
	items, last, array := 0, 0, true
	w.eachPair(v.Table, func(key, _ *Value) {
		if array = array && key.Kind == KindNumber && key.Num >= 1 && key.Num <= math.MaxInt32 && key.Num == math.Trunc(key.Num); array {
			items, last = items+1, max(last, int(key.Num))
		}
	})
	if !array {
		return 0
	}
	if last > few && last > sparse*items {
		w.cannot(v, "excessively sparse array")
	}
	return last
}

func (w *jsonWriter) object(t *Table, depth int) {
	w.out = append(w.out, '{')
	first := true
	w.eachPair(t, func(key, val *Value) {
		if !first {
			w.out = append(w.out, ',')
		}
		first = false
		if !joins(key) {
			w.cannot(key, "table key must be a number or string")
			return
		}
		quote := ""
		if key.Kind == KindNumber {
			quote = `"`
		}
		w.out = append(w.out, quote...)
		if w.value(key, depth); w.err != nil {
			return
		}
		w.out = append(w.out, quote...)
		w.out = append(w.out, ':')
		w.value(val, depth)
	})
	w.out = append(w.out, '}')
	w.make(2)
}

func jsonDecode(m *Machine, args []Value) (Value, error) {
	if len(args) != 1 {
		return Value{}, m.argError(1, "decode", "expected 1 argument")
	}
	a := m.arguments("decode", args)
	text := a.text(0)
	if len(text) > 1 && (text[0] == 0 || text[1] == 0) {
		a.throwf("JSON parser does not support UTF-16 or UTF-32")
	}
	a.step(StepsOf(len(text)))
	text, _, _ = bytes.Cut(text, []byte{0}) // where C's strings end
	r := jsonReader{attempt: a.attempt, text: text}
	r.next()
	v := r.value()
	if r.next(); r.token != jsonEnd {
		r.expected("the end")
	}
	return v, r.err
}

// jsonToken is a part of a text by the name that errors give it, or what is wrong there.
type jsonToken string

const (
	jsonObject    jsonToken = "T_OBJ_BEGIN"
	jsonObjectEnd jsonToken = "T_OBJ_END"
	jsonArray     jsonToken = "T_ARR_BEGIN"
	jsonArrayEnd  jsonToken = "T_ARR_END"
	jsonString    jsonToken = "T_STRING"
	jsonNumber    jsonToken = "T_NUMBER"
	jsonBoolean   jsonToken = "T_BOOLEAN"
	jsonNull      jsonToken = "T_NULL"
	jsonColon     jsonToken = "T_COLON"
	jsonComma     jsonToken = "T_COMMA"
	jsonEnd       jsonToken = "T_END"
	jsonInvalid   jsonToken = "invalid token"
)

type jsonReader struct {
	attempt
	text  []byte
	at    int // behind the token
	depth int

	token jsonToken
	start int   // of the token, or where it is wrong
	v     Value // of a string, number, boolean or null
}

func (r *jsonReader) expected(what string) {
	r.throwf("Expected %s but found %s at character %d", what, r.token, r.start+1)
}

var jsonPunctuation = [...]jsonToken{'{': jsonObject, '}': jsonObjectEnd, '[': jsonArray, ']': jsonArrayEnd, ':': jsonColon, ',': jsonComma}

// next reads a token.
func (r *jsonReader) next() {
	before := r.at
	for r.err == nil && r.at < len(r.text) && strings.IndexByte(" \t\n\r", r.text[r.at]) >= 0 {
		r.at++
	}
	r.start = r.at
	if !r.step(1+(r.at-before)/64) || r.at == len(r.text) {
		r.token = jsonEnd
		return
	}
	switch c := r.text[r.at]; c {
	case '{', '}', '[', ']', ':', ',':
		r.take(jsonPunctuation[c], 1, Value{})
	case '"':
		r.string()
	case '+', '-', '0', '1', '2', '3', '4', '5', '6', '7', '8', '9':
		r.number()
	default:
		r.word()
	}
}

func (r *jsonReader) take(token jsonToken, length int, v Value) {
	r.token, r.v = token, v
	r.at += length
}

func (r *jsonReader) word() {
	switch left := r.text[r.at:]; {
	case bytes.HasPrefix(left, []byte("true")):
		r.take(jsonBoolean, 4, Bool(true))
	case bytes.HasPrefix(left, []byte("false")):
		r.take(jsonBoolean, 5, Bool(false))
	case bytes.HasPrefix(left, []byte("null")):
		r.take(jsonNull, 4, Value{Kind: KindNull})
	case isOddNumber(left):
		r.number()
	default:
		r.token = jsonInvalid
	}
}

// isOddNumber recognises what C takes for a number and JSON does not.
func isOddNumber(b []byte) bool {
	if len(b) < 3 {
		return false
	}
	start := strings.ToLower(string(b[:3]))
	return start == "inf" || start == "nan" || start[:2] == "0x" && strings.IndexByte("0123456789abcdef.", start[2]) >= 0
}

func (r *jsonReader) number() {
	left := r.text[r.at:]
	end := 0
	if left[0] == '+' || left[0] == '-' {
		end = 1
	}
	if isOddNumber(left[end:]) {
		r.err = r.m.Refuse("decodes a non-standard JSON number")
		return
	}
	digits := func() (n int) {
		for ; end < len(left) && '0' <= left[end] && left[end] <= '9'; end++ {
			n++
		}
		return n
	}
	n := digits()
	if end < len(left) && left[end] == '.' {
		end++
		n += digits()
	}
	if n == 0 {
		r.token = "invalid number"
		return
	}
	if mantissa := end; end < len(left) && left[end]|0x20 == 'e' {
		if end++; end < len(left) && (left[end] == '+' || left[end] == '-') {
			end++
		}
		if digits() == 0 {
			end = mantissa
		}
	}
	f, _ := strconv.ParseFloat(string(left[:end]), 64) // too large is infinite
	r.take(jsonNumber, end, Num(f))
	r.step(end / 64)
}

func (r *jsonReader) string() {
	var s []byte
	at := r.at + 1
	for ; at < len(r.text) && r.text[at] != '"'; at++ {
		c := r.text[at]
		if c == '\\' {
			char, length, wrong := unescapeJSON(r.text[at:])
			if wrong != "" {
				r.token, r.start = wrong, at
				return
			}
			s = utf8.AppendRune(s, char)
			at += length - 1
			continue
		}
		s = append(s, c)
	}
	if at == len(r.text) {
		r.token, r.start = "unexpected end of string", at
		return
	}
	r.take(jsonString, at+1-r.at, Str(s))
	r.make(len(s))
}

// unescapeJSON reads what begins with a backslash.
func unescapeJSON(b []byte) (char rune, length int, wrong jsonToken) {
	if len(b) < 2 {
		return 0, 0, "invalid escape code"
	}
	if i := strings.IndexByte(`"\/bfnrt`, b[1]); i >= 0 {
		return rune("\"\\/\b\f\n\r\t"[i]), 2, ""
	}
	if b[1] != 'u' {
		return 0, 0, "invalid escape code"
	}
	char, ok := utf16Unit(b)
	if !ok {
		return 0, 0, "invalid unicode escape code"
	}
	if !utf16.IsSurrogate(char) {
		return char, 6, ""
	}
	low, _ := utf16Unit(b[6:])
	if char = utf16.DecodeRune(char, low); char == utf8.RuneError {
		return 0, 0, "invalid unicode escape code"
	}
	return char, 12, ""
}

// utf16Unit reads \uXXXX.
func utf16Unit(b []byte) (rune, bool) {
	if len(b) < 6 || b[0] != '\\' || b[1] != 'u' {
		return 0, false
	}
	n, err := strconv.ParseUint(string(b[2:6]), 16, 16)
	return rune(n), err == nil
}

// value is what begins with the token that was read.
func (r *jsonReader) value() Value {
	switch r.token {
	case jsonString, jsonNumber, jsonBoolean, jsonNull:
		return r.v
	case jsonObject:
		return r.elements(jsonObjectEnd, "comma or object end")
	case jsonArray:
		return r.elements(jsonArrayEnd, "comma or array end")
	}
	r.expected("value")
	return Value{}
}

// elements reads an object or an array up to the token end.
func (r *jsonReader) elements(end jsonToken, expected string) Value {
	if r.depth++; r.depth > maxJSONDepth {
		r.throwf("Found too many nested data structures (%d) at character %d", r.depth, r.at)
	}
	t := r.newTable()
	r.next()
	for n := 0; r.token != end && r.err == nil; n++ {
		if n > 0 {
			r.skip(jsonComma, expected)
		}
		r.element(t, end == jsonObjectEnd)
		r.next()
	}
	r.depth--
	return Tab(t)
}

func (r *jsonReader) element(t *Table, named bool) {
	key := Num(float64(len(t.arr) + 1))
	if named {
		key = r.v
		r.skip(jsonString, "object key string")
		r.skip(jsonColon, "colon")
	}
	if v := r.value(); r.err == nil {
		r.err = t.Set(r.m, key, v)
	}
}

// skip moves past the current token, which must be the given one.
func (r *jsonReader) skip(token jsonToken, expected string) {
	if r.token != token {
		r.expected(expected)
	}
	r.next()
}
