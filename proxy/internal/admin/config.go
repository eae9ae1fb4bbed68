package admin

import (
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"redlock-proxy/proxy/internal/status"
	"redlock-proxy/resp"
)

// configCommand is CONFIG.
func configCommand() *Command {
	const flags = "settings are flags and environment variables, see redlock-proxy --help"
	return withSubs("config",
		&Command{Name: "get", run: configGet},
		&Command{Name: "set", run: refuse("CONFIG SET", flags)},
		&Command{Name: "rewrite", run: refuse("CONFIG REWRITE", flags)},
		&Command{Name: "resetstat", run: ok}, // without effect: counters only grow
		&Command{Name: "help", run: help("CONFIG GET pattern [pattern ...]", "Changes: "+flags+".")},
	)
}

// settings are what clients and redis-benchmark ask for, in Redis's names. The
// password is not among them. A replica-read-only of "yes" is the default of
// Redis; StackExchange.Redis asks for it.
func (s *Commands) settings(c *Client) map[string]string {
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
	if c.Cluster != nil {
		values["cluster-enabled"] = "yes"
	}
	maps.Copy(values, s.cfg.Settings)
	return values
}

// configGet answers CONFIG GET pattern [pattern ...]: a map, or a flat array in
// RESP2. A name without wildcards comes back as it was written.
func configGet(s *Commands, c *Client, args [][]byte, dst []byte) []byte {
	values, found := s.settings(c), []string(nil)
	names, seen := slices.Sorted(maps.Keys(values)), map[string]bool{}
	for _, arg := range args[2:] {
		pattern := strings.ToLower(string(arg))
		wild := strings.ContainsAny(pattern, "*?[")
		for _, name := range names {
			hit, _ := path.Match(pattern, name)
			if !wild {
				hit, name = pattern == name, string(arg)
			}
			if hit && !seen[name] {
				seen[name], found = true, append(found, name)
			}
		}
	}
	dst = resp.AppendMap(dst, c.Proto, len(found))
	for _, name := range found {
		dst = appendPair(dst, name, values[strings.ToLower(name)])
	}
	return dst
}
