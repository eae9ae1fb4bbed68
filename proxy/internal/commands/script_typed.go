package commands

import (
	"slices"

	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/resp"
)

// replyType is a field by which a table that a script returns is something other than an array.
type replyType struct {
	field string
	kind  lua.Kind // of its content
}

// replyTypes are in the order in which Redis looks for them.
var replyTypes = [...]replyType{
	{"err", lua.KindString}, {"ok", lua.KindString},
	{"double", lua.KindNumber}, {"big_number", lua.KindString},
	{"verbatim_string", lua.KindTable}, {"map", lua.KindTable}, {"set", lua.KindTable},
}

// hasTypedValue reports whether a table may be a typed reply other than an error or a status.
func hasTypedValue(t *lua.Table) bool {
	return slices.ContainsFunc(replyTypes[2:], func(r replyType) bool { return t.Field(r.field).Kind != lua.KindNil })
}

// typedReply returns the field that gives a table its type, or "" for an array.
// It does not fail for a table that was measured.
func (m *machine) typedReply(t *lua.Table) (field string, content lua.Value, err error) {
	for _, r := range replyTypes {
		switch content = t.Field(r.field); {
		case content.Unknown():
			return "", content, m.Needs(&content)
		case content.Kind != r.kind:
			continue
		case r.field != "verbatim_string":
			return r.field, content, nil
		}
		switch format, text := verbatim(content.Table); {
		case format.Unknown() || text.Unknown():
			return "", content, m.Needs(&format, &text)
		case format.Kind == lua.KindString && text.Kind == lua.KindString:
			return r.field, content, nil
		}
	}
	return "", lua.Value{}, nil
}

func verbatim(t *lua.Table) (format, text lua.Value) { return t.Field("format"), t.Field("string") }

func (m *machine) measureTyped(field string, content *lua.Value) error {
	switch field {
	case "verbatim_string":
		_, text := verbatim(content.Table)
		return m.measureIn(&text)
	case "map", "set":
		return m.EachPair(content.Table, func(key, val *lua.Value) error {
			if err := m.measureIn(key); err != nil || field == "set" {
				return err
			}
			return m.measureIn(val)
		})
	}
	return m.measureIn(content)
}

func (m *machine) appendTyped(dst []byte, proto int, field string, content *lua.Value) []byte {
	switch field {
	case "err":
		return resp.AppendError(dst, string(content.Str))
	case "ok":
		return resp.AppendStatus(dst, string(content.Str))
	case "double":
		return resp.AppendDouble(dst, proto, content.Num)
	case "big_number":
		return appendBigNumber(dst, proto, content.Str)
	case "verbatim_string":
		format, text := verbatim(content.Table)
		padded := []byte("   ")
		copy(padded, format.Str)
		return resp.AppendVerbatim(dst, proto, string(padded), string(text.Str))
	}
	return m.appendPairs(dst, proto, content.Table, field == "map")
}

// appendBigNumber does not check the digits. Like Redis, it only replaces line breaks.
func appendBigNumber(dst []byte, proto int, digits []byte) []byte {
	line := resp.AppendStatus(nil, string(digits))[1:]
	if proto == 3 {
		return append(append(dst, '('), line...)
	}
	return resp.AppendBulk(dst, line[:len(line)-len("\r\n")])
}

// appendPairs appends a table as a map, or its keys as a set.
func (m *machine) appendPairs(dst []byte, proto int, t *lua.Table, isMap bool) []byte {
	n := 0
	for range t.All {
		n++
	}
	if isMap {
		dst = resp.AppendMap(dst, proto, n)
	} else {
		dst = resp.AppendSet(dst, proto, n)
	}
	for key, val := range t.All {
		if dst = m.appendValue(dst, proto, &key); isMap {
			dst = m.appendValue(dst, proto, &val)
		}
	}
	return dst
}

// copyTyped is [machine.copyReply] for a typed reply.
func (m *machine) copyTyped(field string, content lua.Value) (lua.Value, error) {
	if content.Kind != lua.KindTable {
		return m.wrapped([]byte(field), content)
	}
	t, err := m.NewTable()
	if err != nil {
		return lua.Value{}, err
	}
	err = m.EachPair(content.Table, func(key, val *lua.Value) error {
		k, v := *key, *val // parts that the reply omits were not measured, and are not copied
		var err error
		if field != "verbatim_string" {
			k, err = m.copyReply(key)
		}
		if field == "map" && err == nil {
			v, err = m.copyReply(val)
		}
		if err != nil {
			return err
		}
		return t.Set(m.Machine, k, v)
	})
	if err != nil {
		return lua.Value{}, err
	}
	return m.wrapped([]byte(field), lua.Tab(t))
}
