//go:build linux

package stage

import (
	"slices"
	"strconv"
	"strings"
)

// RolledBackFrozen reports whether a master froze a copy of a token, and a proxy then rolled
// that grant back. A client's release of the copy does not count.
func (s *Stage) RolledBackFrozen(key, token string) bool {
	return slices.ContainsFunc(s.Masters, func(m *Master) bool { return m.Server().monitor.rolledBackFrozen(key, token) })
}

func (m *monitor) rolledBackFrozen(key, token string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	freeze, removal := quoted("HSET", key, "copy", token, "tag"), quoted("HDEL", key, "copy")
	grant := ""
	script, read := "", "" // the lines of the running script, and of its MGET
	for _, e := range m.lines {
		switch client, command := splitLine(e.line); {
		case client != "lua":
			script, read = e.line, ""
		case strings.HasPrefix(command, `"MGET" `):
			read = e.line
		case strings.HasPrefix(command, freeze):
			grant = parseArgs(e.line)[5]
		case strings.HasPrefix(command, removal) && grant != "":
			if strings.Contains(script, grant) && namesExpiry(parseArgs(script), parseArgs(read), key) {
				return true
			}
		}
	}
	return false
}

// namesExpiry reports whether a script call deletes a key only at a given expiry. A rollback has
// that condition, and a client's release has a deadline instead. read is the script's MGET, if any.
// swap.lua and canonical.lua in redlock/masters/internal/codec describe the arguments.
func namesExpiry(call, read []string, key string) bool {
	declared, _ := strconv.Atoi(call[2])
	argv := call[3+declared:]
	if len(read) == 0 { // swap.lua
		shape := argv[0]
		return len(shape) > 6 && shape[4:6] == "=p"
	}
	// One call of canonical.lua can mix rollbacks and releases. Its MGET lists the keys in the order of their runs.
	position := slices.Index(read[1:], key)
	for runs := argv[2:]; position >= 0 && len(runs) >= 3; runs = runs[3:] {
		length, _ := strconv.Atoi(runs[0])
		if position < length {
			return runs[1] == "only"
		}
		position -= length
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
