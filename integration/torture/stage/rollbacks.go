//go:build linux

package stage

import (
	"slices"
	"strconv"
	"strings"
)

// RolledBackFrozen reports whether a master froze a copy of a token, and a script that named
// the copy's grant then removed it.
func (s *Stage) RolledBackFrozen(key, token string) bool {
	return slices.ContainsFunc(s.Masters, func(m *Master) bool { return m.Server().monitor.rolledBackFrozen(key, token) })
}

func (m *monitor) rolledBackFrozen(key, token string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	freeze, removal := quoted("HSET", key, "copy", token, "tag"), quoted("HDEL", key, "copy")
	grant, script := "", ""
	for _, e := range m.lines {
		switch origin, command, _ := strings.Cut(e.line, "] "); {
		case !strings.HasSuffix(origin, " lua"):
			script = command
		case strings.HasPrefix(command, freeze):
			grant = parseArgs(e.line)[5]
		case strings.HasPrefix(command, removal) && grant != "" && strings.Contains(script, grant):
			return true
		}
	}
	return false
}

// quoted returns the start of a command as MONITOR shows it.
func quoted(args ...string) (text string) {
	for _, arg := range args {
		text += strconv.Quote(arg) + " "
	}
	return text
}
