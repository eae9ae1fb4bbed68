package masters

import (
	"strconv"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
)

// enqueueFenced is enqueue in fence.lua.
func (s *store) enqueueFenced(now int64, quorum, name string) {
	s.fenced = append(s.fenced, name)
	for range 2 {
		if len(s.fenced) <= codec.FenceQueueLength {
			return
		}
		oldest := s.fenced[0]
		s.fenced[0], s.fenced = "", s.fenced[1:]
		if !s.forgetFence(now, quorum, []byte(oldest)) {
			s.fenced = append(s.fenced, oldest)
		}
	}
}

// forgetFence is forget in fence.lua.
func (s *store) forgetFence(now int64, quorum string, name []byte) bool {
	keys := codec.FenceKeys(quorum, name)
	last := s.numberAt(now, keys[0])
	if last == 0 {
		return true
	}
	if e, held := s.find(now, name); held && e.kind == redlock.Text {
		return false
	}
	if last > s.numberAt(now, keys[2]) {
		s.put(now, []byte(keys[2]), entry{kind: redlock.Text, value: strconv.AppendInt(nil, last, 10)})
	}
	delete(s.entries, keys[0])
	return true
}
