package commands

import (
	"strconv"

	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/resp"
)

// Bounds of one reply, for what a script returns may be far larger than what
// it made: a table can contain another many times.
const (
	maxReplyBytes    = 4 << 20
	maxReplyElements = 100_000
	maxReplyDepth    = 64
)

// replySize is what is left of the bounds while a reply is measured.
type replySize struct{ bytes, elements, depth int }

// measure checks that a result can be a reply: it is known and within bounds.
// Nothing may be written to masters before that.
func (m *machine) measure(v *lua.Value) error {
	m.size = replySize{maxReplyBytes, maxReplyElements, maxReplyDepth}
	return m.measureIn(v)
}

// returnsOneValue reports whether v is a known string from a single command, such as GETEX. Like the
// reply to GET, it needs no bound.
func (s *script) returnsOneValue(v *lua.Value) bool {
	isCommand := s.tx != nil && s.tx.alone
	return isCommand && v.Kind == lua.KindString && !v.Unknown()
}

func (m *machine) measureIn(v *lua.Value) error {
	left := &m.size
	left.elements--
	left.bytes -= len(v.Str) + 32
	switch {
	case v.Unknown():
		return m.Needs(v)
	case left.elements < 0 || left.bytes < 0:
		return m.refuseFor(fault.Limit, "returns more than %d MiB or %d elements", maxReplyBytes>>20, maxReplyElements)
	case v.Kind != lua.KindTable:
		return nil
	}
	if left.depth--; left.depth < 0 {
		return m.refuseFor(fault.Limit, "returns a reply nested more than %d deep", maxReplyDepth)
	}
	defer func() { left.depth++ }()
	if field, content, err := m.typedReply(v.Table); err != nil {
		return err
	} else if field != "" {
		return m.measureTyped(field, &content)
	}
	items := v.Table.Items()
	for i := range items {
		if err := m.measureIn(&items[i]); err != nil {
			return err
		}
	}
	return nil
}

// appendResult appends what a script returned, or threw.
func (m *machine) appendResult(dst []byte, proto int, s *script, v *lua.Value, err error) []byte {
	if m.said = nil; err == nil || err == lua.ErrThrown {
		m.said = m.published // what a script did before its error is done
		m.Cause, m.repliedErrors = m.causeOf(v), m.queuedErrors
		for i := range m.model.lists {
			m.model.lists[i].signaled = m.model.lists[i].filled()
		}
	}
	switch err {
	case nil:
		return m.appendValue(dst, proto, v)
	case lua.ErrThrown:
		return resp.AppendError(dst, m.thrownText(s.sha, v))
	}
	return resp.AppendError(dst, s.refusal(m.Refusal))
}

// appendValue converts as Redis does. v was measured.
func (m *machine) appendValue(dst []byte, proto int, v *lua.Value) []byte {
	switch v.Kind {
	case lua.KindString:
		return resp.AppendBulk(dst, v.Str)
	case lua.KindNumber:
		return resp.AppendInt(dst, v.Int64())
	case lua.KindBoolean:
		switch {
		case m.resp3 || v.Str != nil: // see resp3Mark
			return resp.AppendBool(dst, proto, v.Num != 0)
		case v.Num != 0:
			return resp.AppendInt(dst, 1)
		}
	case lua.KindTable:
		return m.appendTable(dst, proto, v.Table)
	}
	return resp.AppendNull(dst, proto)
}

func (m *machine) appendTable(dst []byte, proto int, t *lua.Table) []byte {
	if field, content, _ := m.typedReply(t); field != "" {
		return m.appendTyped(dst, proto, field, &content)
	}
	items := t.Items()
	dst = resp.AppendArray(dst, len(items))
	for i := range items {
		dst = m.appendValue(dst, proto, &items[i])
	}
	return dst
}

// thrownText is the reply for an error that the script did not catch.
func (m *machine) thrownText(sha string, v *lua.Value) string {
	text := "ERR unknown error"
	if v.Kind == lua.KindTable {
		if e := v.Table.Field("err"); e.Kind == lua.KindString {
			text = string(e.Str)
		}
	} else if s, err := m.ToString(v); err == nil {
		text = "ERR " + string(s.Str)
	}
	return text + " script: " + sha + ", on @user_script:" + strconv.Itoa(m.ThrownLine) + "."
}
