package conf

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// overview fits a screen of 80 by 24.
const overview = `redlock-proxy gives Redis lock clients the safety of Redlock.

Usage:
  redlock-proxy [flags]                    run the proxy
  redlock-proxy redis-server [flags]       the same in place of a Redis server
  redlock-proxy healthcheck [flags]        exit 0 if a running proxy answers
  redlock-proxy healthcheck --ok-to-stop   wait until one master may be stopped;
                                           for a proxy, use --ok-to-stop-proxy
  redlock-proxy run --url URL LOCK -- CMD  run a command under a lock
  redlock-proxy advise redis://host        suggest --lock-keys for a Redis

Flags for production:
  --masters list                independent Redis servers, comma-separated; if
                                unset, locks are in memory, for development only
  --masters-password-file path  file with the masters' password
  --listen host:port            address for clients (default 127.0.0.1:6380)
  --requirepass-file path       file with the clients' password
  --op-timeout duration         how long to wait for the masters; rarely needed
  --drain-time duration         how long to keep serving after SIGTERM
  --metrics-addr host:port      address for /readyz, /metrics and status page
  --print-config                check the settings, print them and exit

healthcheck, run and advise each have their own --help. All flags follow.
`

const healthcheckUsage = `Usage: redlock-proxy healthcheck [flags]

Exits 0 if a running proxy answers, even without a quorum, and 1 otherwise.
With --ok-to-stop, it exits 0 as soon as one master may be stopped.
With --ok-to-stop-proxy, it exits 0 as soon as that proxy may be stopped.
Pass both before you reboot a host that runs a master and a proxy.

%s
Every flag is also an environment variable: --address is REDLOCK_ADDRESS.
The proxy's other settings are accepted too. For a proxy that serves only TLS,
pass --listen off and its --tls-* flags.
`

const adviseUsage = `Usage: redlock-proxy advise [flags] ADDRESS

Watches a Redis server with MONITOR, suggests --lock-keys and prints the migration's steps.
ADDRESS is host:port, or a redis://, rediss:// or unix:// URL. It defaults to --data.

%s
Every flag is also an environment variable: --data-password is REDLOCK_DATA_PASSWORD.
`

// UsageFor is the help of the subcommand that args name, or else [Usage].
// The arguments are those of [Parse].
func UsageFor(args []string) string {
	var p parser
	p.options = options(&p)
	_, args = p.takeRedisArgs(args)
	for _, arg := range p.bindValues(args) {
		switch arg {
		case "healthcheck":
			return fmt.Sprintf(healthcheckUsage, p.describe("address", "ok-to-stop", "ok-to-stop-proxy", "ok-to-stop-timeout",
				"user", "requirepass", "requirepass-file"))
		case "advise":
			return fmt.Sprintf(adviseUsage, p.describe("advise-window", "data-password", "data-password-file",
				"data-tls-ca-cert-file", "data-tls-skip-verify", "masters-tls-cert-file", "masters-tls-key-file"))
		case "run":
			return RunUsage()
		}
	}
	return Usage()
}

// describe returns the help of the named flags.
func (p *parser) describe(names ...string) string {
	var selected []*option
	for _, name := range names {
		selected = append(selected, p.option(name))
	}
	return flagUsages(selected)
}

func flagUsages(selected []*option) string {
	flags := flagSet(selected)
	flags.VisitAll(func(f *pflag.Flag) { f.NoOptDefVal = "" }) // or it is printed
	return flags.FlagUsagesWrapped(100)
}

// Usage is the text of --help.
func Usage() string {
	var b strings.Builder
	b.WriteString(overview)
	all := options(&parser{})
	for _, group := range groups {
		fmt.Fprintf(&b, "\n%s:\n%s", group, flagUsages(inGroup(all, group)))
	}
	b.WriteString(`
Every setting is also an environment variable: --op-timeout is REDLOCK_OP_TIMEOUT.
A flag overrides its variable. A true|false flag without a value means true.
Durations have a unit: 50ms, 2s, 24h, 1d. Sizes are bytes or have a unit: 64kb, 16mb, 512Mi.
With redis-server, the default port is 6379, and Redis's --port and --bind set the address.
`)
	return b.String()
}

func inGroup(all []*option, group string) []*option {
	return slices.DeleteFunc(slices.Clone(all), func(o *option) bool { return o.group != group })
}
