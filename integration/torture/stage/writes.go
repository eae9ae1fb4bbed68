//go:build linux

package stage

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"redlock-proxy/integration/torture/ledger"
)

// writeCommands are the commands with which the proxies change keys on a master.
var writeCommands = []string{"SET", "MSET", "MSETNX", "MSETEX", "DEL", "DELEX", "UNLINK", "PEXPIRE", "PEXPIREAT", "HSET", "HDEL"}

// isWrite takes a command as MONITOR shows it.
func isWrite(command string) bool {
	name, _, _ := strings.Cut(command, " ")
	return slices.Contains(writeCommands, strings.ToUpper(strings.Trim(name, `"`)))
}

// Writes returns [Master.Writes] for each master, in the order of [Stage.Masters].
func (s *Stage) Writes(key string, start time.Time) (writes [][]ledger.Write) {
	for _, m := range s.Masters {
		writes = append(writes, m.Writes(key, start))
	}
	return writes
}

// Writes returns the write commands that the master executed on a key or on the proxies' keys
// about it. It needs [Config.KeepWrites]. Times are from the master's clock, since start.
func (m *Master) Writes(key string, start time.Time) (writes []ledger.Write) {
	monitor := m.Server().monitor
	monitor.mu.Lock()
	defer monitor.mu.Unlock()
	suffix := key + `"`
	for _, line := range monitor.writes {
		if strings.Contains(line, suffix) && (strings.Contains(line, `"`+suffix) || strings.Contains(line, ":"+suffix)) {
			writes = append(writes, parseWrite(line, start))
		}
	}
	return writes
}

// parseWrite parses a line such as +1700000000.000001 [0 lua] "DEL" "k".
func parseWrite(line string, start time.Time) ledger.Write {
	return ledger.Write{At: stampOf(line) - time.Duration(start.UnixNano()), Args: parseArgs(line)}
}

// stampOf returns when the master executed a line of MONITOR, by its own clock.
func stampOf(line string) (sinceEpoch time.Duration) {
	stamp, _, _ := strings.Cut(line, " ")
	sinceEpoch, _ = time.ParseDuration(stamp + "s")
	return sinceEpoch
}

// splitLine returns the quoted command in a line of MONITOR, and its client: an address, or "lua" inside a script.
func splitLine(line string) (client, command string) {
	head, command, _ := strings.Cut(line, "] ")
	return head[strings.LastIndexByte(head, ' ')+1:], command
}

// parseArgs returns the command in a line of MONITOR.
func parseArgs(line string) (args []string) {
	_, rest := splitLine(line)
	for quoted, err := strconv.QuotedPrefix(rest); err == nil; quoted, err = strconv.QuotedPrefix(rest) {
		arg, _ := strconv.Unquote(quoted)
		args = append(args, arg)
		rest = strings.TrimPrefix(rest[len(quoted):], " ")
	}
	return args
}
