//go:build linux

package stage

import (
	"slices"
	"strconv"
	"strings"
)

// StoresCommit reports whether a group holds a transaction's commit record on a majority of the masters.
func (s *Stage) StoresCommit(group string) bool { return s.storesField(group, "commits") }

// StoresIntent reports whether a group holds a transaction's intent on a majority of the masters.
func (s *Stage) StoresIntent(group string) bool { return s.storesField(group, "intent") }

// storesField looks for a field of a group's metadata, which is JSON within the register's value.
func (s *Stage) storesField(group, field string) bool {
	n := 0
	for _, m := range s.Masters {
		if strings.Contains(m.Server().monitor.lastAccept(group), `\"`+field+`\":`) {
			n++
		}
	}
	return n > len(s.Masters)/2
}

// lastAccept returns the line in which the master last stored a group's value, or "".
func (m *monitor) lastAccept(group string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	write := quoted("HSET", group)
	for _, e := range slices.Backward(m.lines) {
		if _, command := splitLine(e.line); strings.HasPrefix(command, write) && strings.Contains(command, ` "value" `) {
			return e.line
		}
	}
	return ""
}

// quoted returns the start of a command as MONITOR shows it.
func quoted(args ...string) (text string) {
	for _, arg := range args {
		text += strconv.Quote(arg) + " "
	}
	return text
}
