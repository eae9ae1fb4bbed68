package conf

import (
	"fmt"
	"strings"

	"github.com/spf13/pflag"
)

// Usage is the text of --help.
func Usage() string {
	var b strings.Builder
	b.WriteString(`redlock-proxy gives Redis lock clients the safety of Redlock: it takes
SET key token NX PX and the usual lock scripts, and asks a majority of
independent masters instead of one.

Usage:
  redlock-proxy [flags]               run the proxy
  redlock-proxy redis-server [flags]  the same on port 6379, with Redis's --port and --bind
  redlock-proxy healthcheck [flags]   exit 0 if a running proxy answers, else 1
  redlock-proxy healthcheck --ok-to-stop
                                      wait until one master may be stopped
  redlock-proxy run --url URL LOCK -- COMMAND
                                      run a command under a lock; see run --help
  redlock-proxy advise redis://host   watch a Redis server for 30 s and suggest --lock-keys

Without flags it listens on 127.0.0.1:6380 and keeps locks in memory, for development only.
`)
	all := options(&parser{})
	for _, group := range groups {
		fmt.Fprintf(&b, "\n%s:\n", group)
		flags := flagSet(inGroup(all, group))
		flags.VisitAll(func(f *pflag.Flag) { f.NoOptDefVal = "" }) // or it is printed
		b.WriteString(flags.FlagUsagesWrapped(100))
	}
	b.WriteString(`
Every setting is also an environment variable: --op-timeout is REDLOCK_OP_TIMEOUT.
A flag overrides its variable. A true|false flag without a value means true.
Durations have a unit: 50ms, 2s, 24h, 1d. Sizes are bytes or have a unit: 64kb, 16mb, 512Mi.
`)
	return b.String()
}

func inGroup(all []*option, group string) []*option {
	var found []*option
	for _, o := range all {
		if o.group == group {
			found = append(found, o)
		}
	}
	return found
}
