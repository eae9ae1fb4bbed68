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
	m.mu.Lock()
	defer m.mu.Unlock()
	quoted, value := strconv.Quote(key), ""
	for _, e := range m.lines {
		origin, command, _ := strings.Cut(e.line, "] ")
		args, isSet := strings.CutPrefix(command, `"SET" `+quoted+" ")
		switch client := origin[strings.LastIndexByte(origin, ' ')+1:]; {
		case client != "lua":
			addr = client
		case isSet && (value == "" || !strings.Contains(args, ` "NX"`)):
			value, _ = strconv.QuotedPrefix(args)
		case strings.HasPrefix(command, `"DEL" `+quoted):
			if value == strconv.Quote(token) {
				return addr
			}
			value = ""
		}
	}
	return ""
}
