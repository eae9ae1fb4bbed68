package admin

import (
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"redlock-proxy/proxy/status"
	"redlock-proxy/resp"
)

// configCommand is CONFIG.
func configCommand() *Command {
	const flags = "settings are flags and environment variables, see redlock-proxy --help"
	return withSubs("config",
		&Command{Name: "get", run: configGet},
		&Command{Name: "set", run: text(Refusal("CONFIG SET", flags))},
		&Command{Name: "rewrite", run: text(Refusal("CONFIG REWRITE", flags))},
		&Command{Name: "resetstat", run: ok}, // without effect: counters only grow
		&Command{Name: "help", run: help("CONFIG GET pattern [pattern ...]", "Changes: "+flags+".")},
	)
}

// setting is one answer of CONFIG GET.
type setting struct{ name, value string }

// settings are what clients and redis-benchmark ask for, in Redis's names. The
// password is not among them. A replica-read-only of "yes" is the default of
// Redis; StackExchange.Redis asks for it.
func (s *Commands) settings(c *Client) (all []setting) {
	values := map[string]string{
		"appendfsync":               "no",
		"appendonly":                "no",
		"cluster-enabled":           "no",
		"databases":                 strconv.Itoa(databases),
		"latency-monitor-threshold": "0",
		"latency-tracking":          "no",
		"maxmemory":                 "0",
		"maxmemory-policy":          "noeviction",
		"min-replicas-to-write":     "0",
		"notify-keyspace-events":    "",
		"port":                      port(c.laddr),
		"replica-read-only":         "yes",
		"save":                      "",
		"slave-read-only":           "yes",
		"slowlog-log-slower-than":   strconv.FormatInt(status.SlowerThan.Microseconds(), 10),
		"slowlog-max-len":           strconv.Itoa(status.SlowlogLength),
	}
	maps.Copy(values, s.cfg.Settings)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		all = append(all, setting{name, values[name]})
	}
	return all
}

// configGet answers CONFIG GET pattern [pattern ...]: a map, or a flat array in
// RESP2. A name without wildcards comes back as it was written.
func configGet(s *Commands, c *Client, args [][]byte, dst []byte) []byte {
	var found []setting
	seen := map[string]bool{}
	all := s.settings(c)
	for _, arg := range args[2:] {
		for _, got := range match(all, string(arg)) {
			if !seen[got.name] {
				seen[got.name] = true
				found = append(found, got)
			}
		}
	}
	dst = resp.AppendMap(dst, c.Proto, len(found))
	for _, got := range found {
		dst = appendPair(dst, got.name, got.value)
	}
	return dst
}

// match returns the settings that a glob-like pattern, or a name, stands for.
func match(all []setting, pattern string) []setting {
	wild := strings.ContainsAny(pattern, "*?[")
	folded := strings.ToLower(pattern)
	var found []setting
	for _, one := range all {
		switch hit, _ := path.Match(folded, one.name); {
		case wild && hit:
			found = append(found, one)
		case !wild && folded == one.name:
			return []setting{{pattern, one.value}}
		}
	}
	return found
}
