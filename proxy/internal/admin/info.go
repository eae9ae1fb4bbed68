package admin

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"time"

	"redlock-proxy/resp"
)

// infoSection is one section of INFO; Redis shows it under its title. Who may not
// look at the masters does not find them there either.
type infoSection struct {
	title string
	right string // the command that one has to be allowed to run
	write func(s *Commands, c *Client, b *strings.Builder)
}

// infoSections are all sections, in Redis's order. The last two are our own.
func (s *Commands) infoSections() []infoSection {
	if s.cfg.SentinelInfo != nil {
		return []infoSection{
			{"Server", "info", infoServer},
			{"Clients", "info", infoClients},
			{"Sentinel", "info", func(s *Commands, _ *Client, b *strings.Builder) { b.WriteString(s.cfg.SentinelInfo()) }},
		}
	}
	return []infoSection{
		{"Server", "info", infoServer},
		{"Clients", "info", infoClients},
		{"Memory", "info", infoMemory},
		{"Persistence", "info", infoPersistence},
		{"Stats", "info", infoStats},
		{"Replication", "info", infoReplication},
		{"CPU", "info", infoCPU},
		{"Cluster", "info", infoCluster},
		{"Keyspace", "info", func(s *Commands, _ *Client, b *strings.Builder) { fields(b, s.cfg.Journal.Keyspace()...) }},
		{"Redlock", "redlock|status", func(s *Commands, _ *Client, b *strings.Builder) { fields(b, s.cfg.Journal.Redlock()...) }},
		{"Proxies", "redlock|status", func(s *Commands, _ *Client, b *strings.Builder) { fields(b, s.cfg.Journal.Proxies()...) }},
	}
}

// info answers INFO [section ...]. Clients read the version, the role and
// whether data is being loaded from it, and refuse to start without.
func info(s *Commands, c *Client, args [][]byte, dst []byte) []byte {
	var b strings.Builder
	for _, section := range s.infoSections() {
		if !asked(args[1:], strings.ToLower(section.title)) || !c.Account.Rights().MayRun(section.right) {
			continue
		}
		if b.Len() > 0 {
			b.WriteString("\r\n")
		}
		b.WriteString("# " + section.title + "\r\n")
		section.write(s, c, &b)
	}
	return resp.AppendVerbatim(dst, c.Proto, "txt", b.String())
}

// asked reports whether the sections that a client lists include one.
func asked(list [][]byte, section string) bool {
	if section == "proxies" { // it waits for the other proxies, so no other INFO includes it
		return len(list) == 1 && is(list[0], section)
	}
	return len(list) == 0 || slices.ContainsFunc(list, func(name []byte) bool {
		return is(name, section) || is(name, "default") || is(name, "all") || is(name, "everything")
	})
}

// fields writes name:value lines.
func fields(b *strings.Builder, pairs ...any) {
	for i := 0; i+1 < len(pairs); i += 2 {
		fmt.Fprintf(b, "%v:%v\r\n", pairs[i], pairs[i+1])
	}
}

// mode is the kind of server that HELLO and INFO report.
func (s *Commands) mode(c *Client) string {
	if s.cfg.SentinelInfo != nil {
		return "sentinel"
	}
	if c.Cluster != nil {
		return "cluster"
	}
	return "standalone"
}

func infoServer(s *Commands, c *Client, b *strings.Builder) {
	up := time.Since(s.started)
	now := time.Now()
	fields(b,
		"redis_version", redisVersion,
		"redis_mode", s.mode(c),
		"os", runtime.GOOS+" "+runtime.GOARCH,
		"arch_bits", 32<<(^uint(0)>>63),
		"process_id", os.Getpid(),
		"run_id", s.runID,
		"tcp_port", port(c.laddr),
		"server_time_usec", now.UnixMicro(),
		"uptime_in_seconds", seconds(up),
		"uptime_in_days", int64(up/(24*time.Hour)),
		"redlock_proxy_version", s.cfg.Version)
}

func infoClients(s *Commands, _ *Client, b *strings.Builder) {
	blocked, tracking := s.cfg.Clients.census()
	fields(b,
		"connected_clients", s.cfg.Clients.Count(),
		"maxclients", s.cfg.MaxClients,
		"blocked_clients", blocked,
		"tracking_clients", tracking)
}

func infoMemory(s *Commands, _ *Client, b *strings.Builder) {
	used := heapBytes()
	fields(b,
		"used_memory", used,
		"used_memory_human", fmt.Sprintf("%.2fM", float64(used)/(1<<20)),
		"number_of_cached_scripts", s.cfg.Scripts.Len(),
		"maxmemory", 0,
		"maxmemory_human", "0B",
		"maxmemory_policy", "noeviction")
}

// heapBytes is the memory in use by live and not yet collected objects; reading
// it does not stop the process, as runtime.ReadMemStats would.
func heapBytes() uint64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)

	return sample[0].Value.Uint64()
}

func infoPersistence(_ *Commands, _ *Client, b *strings.Builder) {
	fields(b,
		"loading", 0,
		"async_loading", 0,
		"rdb_changes_since_last_save", 0,
		"rdb_bgsave_in_progress", 0,
		"rdb_last_bgsave_status", "ok",
		"aof_enabled", 0,
		"aof_rewrite_in_progress", 0)
}

func infoStats(s *Commands, _ *Client, b *strings.Builder) {
	channels, patterns := s.cfg.Topics.Counts()
	fields(b, s.cfg.Journal.Stats()...)
	fields(b, "pubsub_channels", channels, "pubsub_patterns", patterns)
}

func infoReplication(s *Commands, c *Client, b *strings.Builder) {
	fields(b, s.roleFields(c)...)
	fields(b,
		"connected_slaves", 0,
		"master_failover_state", "no-failover",
		"master_replid", s.replID,
		"master_replid2", strings.Repeat("0", 40),
		"master_repl_offset", 0,
		"second_repl_offset", -1,
		"repl_backlog_active", 0)
}

func infoCPU(_ *Commands, _ *Client, b *strings.Builder) {
	system, user := cpuTime()
	fields(b, "used_cpu_sys", system.Seconds(), "used_cpu_user", user.Seconds())
}

func infoCluster(_ *Commands, c *Client, b *strings.Builder) {
	enabled := 0
	if c.Cluster != nil {
		enabled = 1
	}
	fields(b, "cluster_enabled", enabled)
}

// port is the port of an address, or 0.
func port(addr string) string {
	_, p, _ := net.SplitHostPort(addr)
	return cmp.Or(p, "0")
}
