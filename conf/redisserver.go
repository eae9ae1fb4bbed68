package conf

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"path"
	"slices"
	"strings"
)

// redisServer holds the arguments of a redis-server command line that are not the
// proxy's own flags. Accepting them lets the image replace Redis's image.
type redisServer struct {
	named  bool                // the arguments began with "redis-server" or "valkey-server"
	valkey bool                // they began with the latter
	flags  map[string][]string // values by flag name; the last occurrence wins
}

var serverNames = []string{"redis-server", "valkey-server"}

// masterFlags are Redis's persistence and memory settings, which the proxy ignores.
var masterFlags = strings.Fields(`
	save appendonly appendfsync appendfilename appenddirname no-appendfsync-on-rewrite
	auto-aof-rewrite-percentage auto-aof-rewrite-min-size aof-use-rdb-preamble aof-load-truncated
	dir dbfilename rdbcompression rdbchecksum stop-writes-on-bgsave-error
	maxmemory maxmemory-policy maxmemory-samples activedefrag
	lazyfree-lazy-eviction lazyfree-lazy-expire lazyfree-lazy-server-del lazyfree-lazy-user-del`)

// cutFlag splits "--name", "--name=value" or "--name value" in one argument, which
// redis-server also accepts. The name is empty if arg is not a flag.
func cutFlag(arg string) (name string, value []string) {
	name, isFlag := strings.CutPrefix(arg, "--")
	if !isFlag {
		return "", nil
	}
	if i := strings.IndexAny(name, "= "); i >= 0 {
		return name[:i], []string{name[i+1:]}
	}
	return name, nil
}

func isRedisFlag(arg string) bool {
	name, _ := cutFlag(arg)
	return name == "port" || name == "bind" || name == "loglevel" || name == "databases" || slices.Contains(masterFlags, name)
}

// countValues returns how many arguments precede the next flag.
func countValues(args []string) int {
	if i := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--") }); i >= 0 {
		return i
	}
	return len(args)
}

// takeRedisArgs separates redis-server's arguments from the proxy's own.
func (p *parser) takeRedisArgs(args []string) (r redisServer, own []string) {
	r.flags = map[string][]string{}
	r.valkey = len(args) > 0 && path.Base(args[0]) == "valkey-server"
	r.named, args = p.takeServerName(args)
	for len(args) > 0 {
		if !isRedisFlag(args[0]) {
			taken, n := p.takeOwnArg(args, r.named)
			own, args = append(own, taken...), args[n:]
			continue
		}
		name, values := cutFlag(args[0])
		n := 1
		for n <= countValues(args[1:]) && subcommands[args[n]] == Serve && args[n] != "-h" {
			n++
		}
		values, args = strings.Fields(strings.Join(append(values, args[1:n]...), " ")), args[n:]
		switch {
		case len(values) == 0 && name != "save":
			p.fault("--"+name, errors.New("needs a value; is a variable empty?"))
		case name == "loglevel":
			own = append(own, "--log-level="+strings.Join(values, " "))
		default:
			r.flags[name] = values
		}
	}
	return r, own
}

// takeServerName consumes a leading "redis-server". It refuses a configuration
// file: ignoring one could drop a password.
func (p *parser) takeServerName(args []string) (named bool, rest []string) {
	if named = len(args) > 0 && !strings.HasPrefix(args[0], "-") && slices.Contains(serverNames, path.Base(args[0])); named {
		args = args[1:]
	}
	if len(args) > 0 && strings.HasSuffix(args[0], ".conf") && !strings.HasPrefix(args[0], "-") {
		p.fault(args[0], errors.New("configuration files are not supported; pass requirepass, port and TLS settings as flags, and move the rest to the masters"))
		args = args[1:]
	}
	return named, args
}

// takeOwnArg consumes n arguments: the first, and its value if that looks like a
// Redis flag, as a password may.
func (p *parser) takeOwnArg(args []string, named bool) (taken []string, n int) {
	name, value := cutFlag(args[0])
	switch o := p.option(name); {
	case o == nil || o.isSwitch():
	case named && value != nil && args[0][len("--"+name)] == ' ':
		return []string{"--" + name + "=" + unquote(value[0])}, 1
	case value != nil || o.arg == "true|false":
	case name == "user" && named:
		if n := countValues(args[1:]); n > 1 {
			p.fault(args[0], errors.New("ACL rules are not supported on the command line; use --aclfile"))
			return nil, 1 + n
		}
	case len(args) > 1 && isRedisFlag(args[1]):
		if named || countValues(args[2:]) > 0 && subcommands[args[2]] == Serve {
			p.fault(args[0], fmt.Errorf("needs a value (%s) but is followed by a flag; is a variable empty?", o.arg))
			return nil, 1
		}
		return args[:2], 2
	}
	return args[:1], 1
}

// applyRedisAddress applies --port and --bind to the listen address. After
// "redis-server" the default port is 6379, where that server's clients connect.
func (p *parser) applyRedisAddress(r redisServer) {
	listen := p.option("listen")
	ports := r.flags["port"]
	hosts := r.flags["bind"]
	usesRedisPort := r.named && !listen.given
	if ports == nil && hosts == nil && !usesRedisPort {
		return
	}
	if listen.source == "--listen" {
		p.fault("--listen", errors.New("cannot be combined with --port or --bind"))
		return
	}
	host, port, err := net.SplitHostPort(p.Listen)
	if err != nil { // off
		host, port = "127.0.0.1", "0"
	}
	source := "redis-server"
	if usesRedisPort {
		port = defaultPort
	}
	if hosts != nil {
		source, host = "--bind", p.bindHost(hosts)
	}
	if ports != nil {
		source, port = "--port", strings.Join(ports, " ")
	}
	p.listenAt(source, host, port)
}

// listenAt sets the listen address. As in Redis, port 0 leaves only the TLS port and the Unix socket.
func (p *parser) listenAt(source, host, port string) {
	address := net.JoinHostPort(host, port)
	if port == "0" {
		address = "off"
		if p.tlsPort != "0" && checkPort(p.tlsPort) == nil {
			p.tlsPort = net.JoinHostPort(host, p.tlsPort)
		}
	}
	listen := p.option("listen")
	listen.give(source, address)
	if err := listen.setDiscreetly(address); err != nil {
		p.fault(source, err)
	}
}

// bindHost reduces the addresses of --bind to the one that the proxy listens on.
func (p *parser) bindHost(addresses []string) string {
	local := true
	for _, address := range addresses {
		host := strings.TrimPrefix(address, "-") // marks an optional address
		if host == "*" || host == "0.0.0.0" {
			return "0.0.0.0"
		}
		local = local && loopback(net.JoinHostPort(host, "0"))
	}
	first := strings.Replace(strings.TrimPrefix(addresses[0], "-"), "::*", "::", 1)
	switch {
	case len(addresses) == 1:
	case local:
		p.warn("--bind: listening on %s only; the proxy supports one address", first)
	default:
		p.fault("--bind", errors.New("the proxy supports one address; choose one, or 0.0.0.0 for all"))
	}
	return first
}

// checkMasterFlags warns about ignored flags. Embedded masters cannot keep the
// promise of persistence, so asking for it is an error.
func (p *parser) checkMasterFlags(r redisServer) {
	var ignored []string
	for _, name := range slices.Sorted(maps.Keys(r.flags)) {
		value := strings.ToLower(unquote(strings.Join(r.flags[name], " ")))
		persists := name == "save" && value != "" || name == "appendonly" && value != "no"
		switch {
		case persists && len(p.Masters) == 0:
			p.fault("--"+name, errors.New("persistence needs masters: without them, locks live only in this process's memory; set REDLOCK_MASTERS or remove the flag"))
		case slices.Contains(masterFlags, name):
			ignored = append(ignored, "--"+name)
		}
	}
	if ignored != nil {
		p.warn("ignoring %s: persistence and memory settings belong on the masters", strings.Join(ignored, ", "))
	}
}

// checkDatabases accepts --databases, although the number of databases for locks is fixed.
func (p *parser) checkDatabases(r redisServer) {
	values, n := r.flags["databases"], 0
	switch {
	case values == nil:
	case number(&n, 1, math.MaxInt32)(unquote(strings.Join(values, " "))) != nil:
		p.fault("--databases", errors.New("needs a positive whole number"))
	case n != 16:
		p.warn("ignoring --databases %d: locks can use databases 0 to 15, and a data backend has its own setting", n)
	}
}

// checkRedisPassword reports a password that was meant for a Redis image and would
// leave the proxy open. Without "redis-server" it may belong to another service.
func (p *parser) checkRedisPassword(r redisServer, environ []string) {
	if p.Command == Advise || p.RequirePass != "" || p.ACLFile != "" {
		return
	}
	const advice = "holds a password that the proxy does not read, so clients need none; set REDLOCK_REQUIREPASS or REDLOCK_REQUIREPASS_FILE"
	for _, entry := range environ {
		switch name, value, _ := strings.Cut(entry, "="); {
		case !holdsRedisPassword(name, value):
		case r.valkey, r.named && strings.HasPrefix(name, "REDIS_"):
			p.fault(name, errors.New(advice))
		default:
			p.warn("%s %s", name, advice)
		}
	}
}

func holdsRedisPassword(variable, value string) bool {
	switch variable {
	case "REDIS_PASSWORD", "REDIS_PASSWORD_FILE", "VALKEY_PASSWORD", "VALKEY_PASSWORD_FILE":
		return value != ""
	case "REDIS_ARGS", "VALKEY_EXTRA_FLAGS":
		_, after, _ := strings.Cut(value, "--requirepass")
		words := strings.Fields(after)
		return len(words) > 0 && unquote(words[0]) != "" || strings.Contains(value, " >") // or an ACL rule
	}
	return false
}
