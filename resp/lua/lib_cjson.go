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
	w := jsonWriter{m: m}
	err := w.value(&args[0], 0)
	return Str(w.out), err
}

type jsonWriter struct {
	m   *Machine
	out []byte
}

// cannot is the error for a value that JSON does not have.
func (w *jsonWriter) cannot(v *Value, why string) error {
	return w.m.throwf("Cannot serialise %s: %s", v.typeName(), why)
}

func (w *jsonWriter) value(v *Value, depth int) error {
	before := len(w.out)
	switch v.Kind {
	case KindNil, KindNull:
		w.out = append(w.out, "null"...)
	case KindBoolean:
		w.out = strconv.AppendBool(w.out, v.Num != 0)
	case KindNumber:
		if math.IsInf(v.Num, 0) || math.IsNaN(v.Num) {
			return w.cannot(v, "must not be NaN or Inf")
		}
		w.out = appendNumber(w.out, v.Num, 14)
	case KindString:
		w.out = appendJSONString(w.out, v.Str)
	case KindTable:
		return w.table(v, depth+1)
	case KindUnknownString, KindUnknownNumber:
		return w.m.Needs(v)
	default:
		return w.cannot(v, "type not supported")
	}
	return w.m.Make(len(w.out) - before)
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

func (w *jsonWriter) table(v *Value, depth int) error {
	if depth > maxJSONDepth {
		return w.m.throwf("Cannot serialise, excessive nesting (%d)", depth)
	}
	length, err := w.length(v)
	switch {
	case err != nil:
		return err
	case length == 0:
		return w.object(v.Table, depth)
	}
	for i := range length {
		w.out = append(w.out, "[,"[min(i, 1)])
		item := v.Table.item(i + 1)
		if err := w.value(&item, depth); err != nil {
			return err
		}
	}
	w.out = append(w.out, ']')
	return w.m.Make(length + 1)
}

// length is that of the array which a table is, or 0 for an object.
func (w *jsonWriter) length(v *Value) (int, error) {
	const sparse, few = 2, 10 // an array has no more nils than items, or is short
	items, last, array := 0, 0, true
	err := w.m.EachPair(v.Table, func(key, _ *Value) error {
		if array = array && key.Kind == KindNumber && key.Num >= 1 && key.Num <= math.MaxInt32 && key.Num == math.Trunc(key.Num); array {
			items, last = items+1, max(last, int(key.Num))
		}
		return nil
	})
	switch {
	case err != nil || !array:
		return 0, err
	case last > few && last > sparse*items:
		return 0, w.cannot(v, "excessively sparse array")
	}
	return last, nil
}

func (w *jsonWriter) object(t *Table, depth int) error {
	w.out = append(w.out, '{')
	first := true
	err := w.m.EachPair(t, func(key, val *Value) error {
		if !first {
			w.out = append(w.out, ',')
		}
		first = false
		if !joins(key) {
			return w.cannot(key, "table key must be a number or string")
		}
		quote := ""
		if key.Kind == KindNumber {
			quote = `"`
		}
		w.out = append(w.out, quote...)
		if err := w.value(key, depth); err != nil {
			return err
		}
		w.out = append(w.out, quote...)
		w.out = append(w.out, ':')
		return w.value(val, depth)
	})
	if err != nil {
		return err
	}
	w.out = append(w.out, '}')
	return w.m.Make(2)
}

func jsonDecode(m *Machine, args []Value) (Value, error) {
	if len(args) != 1 {
		return Value{}, m.argError(1, "decode", "expected 1 argument")
	}
	text, err := m.stringArg(args, 0, "decode")
	if err != nil {
		return Value{}, err
	}
	if len(text) > 1 && (text[0] == 0 || text[1] == 0) {
		return Value{}, m.throwf("JSON parser does not support UTF-16 or UTF-32")
	}
	if err := m.Step(StepsOf(len(text))); err != nil {
		return Value{}, err
	}
	text, _, _ = bytes.Cut(text, []byte{0}) // where C's strings end
	r := jsonReader{m: m, text: text}
	if err := r.next(); err != nil {
		return Value{}, err
	}
	v, err := r.value()
	if err != nil {
		return v, err
	}
	if err := r.next(); err != nil {
		return v, err
	}
	if r.token != jsonEnd {
		return v, r.expected("the end")
	}
	return v, nil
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
	m     *Machine
	text  []byte
	at    int // behind the token
	depth int

	token jsonToken
	start int   // of the token, or where it is wrong
	v     Value // of a string, number, boolean or null
}

func (r *jsonReader) expected(what string) error {
	return r.m.throwf("Expected %s but found %s at character %d", what, r.token, r.start+1)
}

// next reads a token.
func (r *jsonReader) next() error {
	before := r.at
	for r.at < len(r.text) && strings.IndexByte(" \t\n\r", r.text[r.at]) >= 0 {
		r.at++
	}
	r.start = r.at
	if err := r.m.Step(1 + (r.at-before)/64); err != nil {
		return err
	}
	if r.at == len(r.text) {
		r.token = jsonEnd
		return nil
	}
	switch c := r.text[r.at]; c {
	case '{':
		r.take(jsonObject, 1, Value{})
	case '}':
		r.take(jsonObjectEnd, 1, Value{})
	case '[':
		r.take(jsonArray, 1, Value{})
	case ']':
		r.take(jsonArrayEnd, 1, Value{})
	case ':':
		r.take(jsonColon, 1, Value{})
	case ',':
		r.take(jsonComma, 1, Value{})
	case '"':
		return r.string()
	case '+', '-', '0', '1', '2', '3', '4', '5', '6', '7', '8', '9':
		return r.number()
	default:
		return r.word()
	}
	return nil
}

func (r *jsonReader) take(token jsonToken, length int, v Value) {
	r.token, r.v = token, v
	r.at += length
}

func (r *jsonReader) word() error {
	switch left := r.text[r.at:]; {
	case bytes.HasPrefix(left, []byte("true")):
		r.take(jsonBoolean, 4, Bool(true))
	case bytes.HasPrefix(left, []byte("false")):
		r.take(jsonBoolean, 5, Bool(false))
	case bytes.HasPrefix(left, []byte("null")):
		r.take(jsonNull, 4, Value{Kind: KindNull})
	case isOddNumber(left):
		return r.number()
	default:
		r.token = jsonInvalid
	}
	return nil
}

// isOddNumber recognises what C takes for a number and JSON does not.
func isOddNumber(b []byte) bool {
	if len(b) < 3 {
		return false
	}
	start := strings.ToLower(string(b[:3]))
	return start == "inf" || start == "nan" || start[:2] == "0x" && strings.IndexByte("0123456789abcdef.", start[2]) >= 0
}

func (r *jsonReader) number() error {
	left := r.text[r.at:]
	end := 0
	if left[0] == '+' || left[0] == '-' {
		end = 1
	}
	if isOddNumber(left[end:]) {
		return r.m.Refuse("decodes a non-standard JSON number")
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
		return nil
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
	return r.m.Step(end / 64)
}

func (r *jsonReader) string() error {
	var s []byte
	at := r.at + 1
	for ; at < len(r.text) && r.text[at] != '"'; at++ {
		c := r.text[at]
		if c == '\\' {
			char, length, wrong := unescapeJSON(r.text[at:])
			if wrong != "" {
				r.token, r.start = wrong, at
				return nil
			}
			s = utf8.AppendRune(s, char)
			at += length - 1
			continue
		}
		s = append(s, c)
	}
	if at == len(r.text) {
		r.token, r.start = "unexpected end of string", at
		return nil
	}
	r.take(jsonString, at+1-r.at, Str(s))
	return r.m.Make(len(s))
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
func (r *jsonReader) value() (v Value, err error) {
	switch r.token {
	case jsonString, jsonNumber, jsonBoolean, jsonNull:
		return r.v, nil
	case jsonObject, jsonArray:
	default:
		return v, r.expected("value")
	}
	if r.depth++; r.depth > maxJSONDepth {
		return v, r.m.throwf("Found too many nested data structures (%d) at character %d", r.depth, r.at)
	}
	t, err := r.m.NewTable()
	if err != nil {
		return v, err
	}
	if r.token == jsonObject {
		err = r.elements(t, jsonObjectEnd, "comma or object end")
	} else {
		err = r.elements(t, jsonArrayEnd, "comma or array end")
	}
	r.depth--
	return Tab(t), err
}

// elements reads the contents of an object or an array into t, up to the token end.
func (r *jsonReader) elements(t *Table, end jsonToken, expected string) error {
	if err := r.next(); err != nil || r.token == end {
		return err
	}
	for {
		if err := r.element(t, end == jsonObjectEnd); err != nil {
			return err
		}
		if err := r.next(); err != nil || r.token == end {
			return err
		}
		if err := r.skip(jsonComma, expected); err != nil {
			return err
		}
	}
}

func (r *jsonReader) element(t *Table, named bool) error {
	key := Num(float64(len(t.arr) + 1))
	if named {
		key = r.v
		if err := r.skip(jsonString, "object key string"); err != nil {
			return err
		}
		if err := r.skip(jsonColon, "colon"); err != nil {
			return err
		}
	}
	v, err := r.value()
	if err != nil {
		return err
	}
	return t.Set(r.m, key, v)
}

// skip moves past the current token, which must be the given one.
func (r *jsonReader) skip(token jsonToken, expected string) error {
	if r.token != token {
		return r.expected(expected)
	}
	return r.next()
}
