//go:build linux

package stage

import (
	"slices"
	"strconv"
	"strings"
)

// SplitDelete reports whether several proxies deleted the copies of a token between them. Together
// they must have deleted a majority, and none of them alone.
func (s *Stage) SplitDelete(key, token string) bool {
	var proxies []int
	for _, m := range s.Masters {
		client := m.Server().monitor.deleter(key, token)
		if client == "" {
			continue
		}
		proxies = append(proxies, slices.IndexFunc(s.Proxies, func(p *Proxy) bool { return p.Networks[m.Place].Carries(client) }))
	}
	return isSplit(proxies, len(s.Masters))
}

// isSplit takes the proxy that deleted each copy, or -1 if it is unknown.
func isSplit(proxies []int, masters int) bool {
	copies := map[int]int{}
	for _, proxy := range proxies {
		if copies[proxy]++; proxy < 0 || copies[proxy] > masters/2 {
			return false
		}
	}
	return len(proxies) > masters/2
}

// deleter returns the address of the client whose script first deleted the key while it held the
// token. The address is empty if there was none.
func (m *monitor) deleter(key, token string) (addr string) {
	const record = "\x00record" // stands for a hash of the register, and equals no token
	calls, value := m.scriptWrites(key), ""
	for i, c := range calls {
		followedBy := func(args ...string) bool { return i+1 < len(calls) && calls[i+1].startsWith(args...) }
		switch name := c.args[0]; {
		case name == "DEL" && value == token && !followedBy("HSET", key, "copy"): // a freeze keeps the copy
			return c.client
		case name == "DEL":
			value = ""
		case c.startsWith("HSET", key):
			value = record
		case c.startsWith("SET", key) && (value == "" || !slices.Contains(c.args[3:], "NX")):
			value = c.args[2]
		case name == "MSETNX" && value == "" && followedBy("PEXPIREAT", key): // otherwise it was refused
			value = valueOf(key, c.args[1:])
		case name == "MSETEX" && value == "": // if it is refused, SET NX follows with the same value
			value = valueOf(key, c.args[2:])
		}
	}
	return ""
}

// valueOf looks up a key in a list of keys and values.
func valueOf(key string, pairs []string) string {
	for i := 0; i+1 < len(pairs); i += 2 {
		if pairs[i] == key {
			return pairs[i+1]
		}
	}
	return ""
}

// scriptCall is a command that a client's script has run.
type scriptCall struct {
	client string
	args   []string
}

func (c scriptCall) startsWith(args ...string) bool {
	return len(c.args) >= len(args) && slices.Equal(c.args[:len(args)], args)
}

// scriptWrites returns the writes of scripts that have the key as an argument.
func (m *monitor) scriptWrites(key string) (calls []scriptCall) {
	m.mu.Lock()
	defer m.mu.Unlock()
	argument, caller := " "+strconv.Quote(key), ""
	for _, e := range m.lines {
		if client, command := splitLine(e.line); client != "lua" {
			caller = client
		} else if isWrite(command) && strings.Contains(command, argument) {
			calls = append(calls, scriptCall{caller, parseArgs(e.line)})
		}
	}
	return calls
}
