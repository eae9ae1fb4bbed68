//go:build linux

package stage

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/torture/internal/padding"
)

// monitor is what a server was seen to execute lately, for the report of a
// violation. The server itself says it (MONITOR), when it says it is noted
// here: its own clock may be wrong.
type monitor struct {
	mu     sync.Mutex
	lines  []executed
	copies []executed // the lines that store a lock or a placeholder, which are thus kept for longer
	ended  bool

	keepWrites bool
	writes     []string // never trimmed

	resyncing bool // the running script is one of recovery
}

type executed struct {
	at   time.Time
	line string
}

// remembered is how many commands are kept.
const remembered = 100_000

func (m *monitor) run(addr string) {
	for !m.over() {
		if c, err := harness.Dial(addr); err == nil {
			m.read(c)
			c.Close()
		}
		time.Sleep(2 * time.Millisecond)
	}
}

func (m *monitor) read(c *harness.Conn) {
	if reply, err := c.Do("MONITOR"); err != nil || reply != "+OK" {
		return
	}
	m.note("--- connected")
	for !m.over() {
		line, err := c.ReadLine()
		if err != nil {
			m.note("--- lost")
			return
		}
		m.note(padding.Strip(line))
	}
}

func (m *monitor) note(line string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	e := executed{time.Now(), line}
	m.lines = remember(m.lines, e)
	client, command := splitLine(line)
	if m.keepWrites && isWrite(command) {
		m.writes = append(m.writes, line)
	}
	if client != "lua" {
		m.resyncing = strings.HasPrefix(command, `"EVAL" `) && strings.Contains(command, `"`+recordKey+`"`)
	}
	// The register writes the same field when it freezes a copy, which adds none.
	frozen := m.resyncing && strings.HasPrefix(command, `"HSET" `) && strings.Contains(command, ` "copy" `)
	if frozen || strings.HasPrefix(command, `"SET" `) || strings.HasPrefix(command, `"MSET`) {
		m.copies = remember(m.copies, e)
	}
}

func remember(lines []executed, e executed) []executed {
	if len(lines) == remembered {
		lines = slices.Delete(lines, 0, remembered/4)
	}
	return append(lines, e)
}

// Copied reports whether any server was seen to be sent a copy of a lock after some time: by a
// late acquire, a repair or a resync. A placeholder counts as a copy of every lock at its key.
func (s *Stage) Copied(key, token string, after time.Time) bool {
	forms := []string{
		fmt.Sprintf("%q %q", key, token),
		fmt.Sprintf(`%q "copy" %q`, key, token),
		fmt.Sprintf(`%q "copy" "redlock-proxy:{redlock}:restoring:`, key),
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.spares, func(server *Server) bool {
		m := server.monitor
		m.mu.Lock()
		defer m.mu.Unlock()
		return slices.ContainsFunc(m.copies, func(e executed) bool {
			return e.at.After(after) && slices.ContainsFunc(forms, func(form string) bool { return strings.Contains(e.line, form) })
		})
	})
}

func (m *monitor) over() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.ended
}

func (m *monitor) end() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.ended = true
}

// WriteExecuted writes what the master was seen to execute about a key, and
// when it was emptied or promoted.
func (m *Master) WriteExecuted(w io.Writer, key string, start time.Time) {
	s := m.Server()
	s.monitor.mu.Lock()
	defer s.monitor.mu.Unlock()
	fmt.Fprintf(w, "executed by master %d (since it is at its place)\n", m.Place+1)
	for _, e := range s.monitor.lines {
		for _, word := range [...]string{`"` + key + `"`, "--- ", "FLUSH", "REPLICAOF", "maxmemory", `"restoring`} {
			if strings.Contains(e.line, word) {
				fmt.Fprintf(w, "  %.4f %s\n", e.at.Sub(start).Seconds(), e.line)
				break
			}
		}
	}
}
