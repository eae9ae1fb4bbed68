package conf

import (
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Limits is what clients may do, each and together. Sizes are in bytes.
type Limits struct {
	MaxClients      int
	IdleTimeout     time.Duration // 0: never
	CommandTimeout  time.Duration // 0: never
	KeepAlive       time.Duration // 0: none
	MaxBulk         int
	MaxMemory       int           // of all connections; 0: no bound
	DrainTime       time.Duration // 0: none
	ShutdownTimeout time.Duration

	MaxInFlight  int           // unanswered commands per connection
	WriteTimeout time.Duration // for a client to read pending replies
	QueryBuffer  int           // size of one command
	OutputBuffer int           // pending commands and replies per connection; 0: unset
	PubSubBuffer int           // undelivered messages per subscriber
}

const (
	maxConnections = 1_000_000

	mb = 1 << 20
	// redisMaxBulk is the default of Redis for what is, by its protocol, the
	// longest argument.
	redisMaxBulk = 512 * mb
)

// limits are called as in redis.conf where Redis has them. Numbers without a
// unit are then what they are there: seconds and bytes.
func limits(p *parser) []*option {
	const g = "Limits"
	l := &p.Limits
	return []*option{
		{group: g, name: "maxclients", arg: "count", def: "10000", set: number(&l.MaxClients, 1, maxConnections),
			usage: "maximum number of client connections"},
		{group: g, name: "timeout", arg: "duration", def: "0s", set: seconds(orNever(&l.IdleTimeout, time.Millisecond)),
			usage: "close a connection that is idle for this long; 0: never"},
		{group: g, name: "command-timeout", arg: "duration", def: "30s", set: seconds(orNever(&l.CommandTimeout, time.Millisecond)),
			usage: "close a connection that takes longer to finish sending a command or to authenticate; 0: never"},
		{group: g, name: "tcp-keepalive", arg: "duration", def: "300s", set: seconds(orNever(&l.KeepAlive, time.Second)),
			usage: "interval of TCP keepalive probes; 0: off"},
		{group: g, name: "proto-max-bulk-len", arg: "size", def: "16mb", set: size(&l.MaxBulk, mb, redisMaxBulk),
			usage: "maximum size of one command argument"},
		{group: g, name: "maxmemory-clients", arg: "size", def: "512mb", set: size(&l.MaxMemory, 0, math.MaxInt),
			usage: "maximum buffer memory of all connections; above it the largest are closed; 0: no limit"},
		{group: g, name: "drain-time", arg: "duration", def: "0s", set: orNever(&l.DrainTime, time.Millisecond),
			usage: "after SIGTERM, keep serving for this long while /readyz fails; set it behind a load balancer"},
		{group: g, name: "shutdown-timeout", arg: "duration", def: "5s", set: seconds(duration(&l.ShutdownTimeout, time.Millisecond, forever)),
			usage: "after draining, wait this long for commands in flight; docker stop allows 10s for both"},
	}
}

// seconds lets a number have no unit, as in redis.conf.
func seconds(set func(string) error) func(string) error {
	return func(s string) error {
		if _, err := strconv.ParseUint(s, 10, 31); err == nil {
			s += "s"
		}
		return set(s)
	}
}

// orNever takes what duration takes, and 0.
func orNever(dst *time.Duration, low time.Duration) func(string) error {
	set := duration(dst, low, forever)
	return func(s string) error {
		if d, err := parseDuration(s); err == nil && d == 0 {
			*dst = 0
			return nil
		}
		return set(s)
	}
}

// units are those of redis.conf and Kubernetes: with a b or an i they are powers of 1024.
var units = map[string]int{
	"": 1, "b": 1, "k": 1000, "kb": 1 << 10, "m": 1000 * 1000, "mb": mb, "g": 1000 * 1000 * 1000, "gb": 1 << 30,
	"ki": 1 << 10, "kib": 1 << 10, "mi": mb, "mib": mb, "gi": 1 << 30, "gib": 1 << 30,
}

var sizeSyntax = regexp.MustCompile(`^(\d+(?:\.\d+)?) *([a-z]*)$`)

// size takes bytes within [low, high], with or without a unit.
func size(dst *int, low, high int) func(string) error {
	return func(s string) error {
		m := sizeSyntax.FindStringSubmatch(strings.ToLower(s))
		if m == nil || units[m[2]] == 0 || units[m[2]] == 1 && strings.Contains(s, ".") {
			return fmt.Errorf("%q is not a size; write bytes, or a number with its unit, like 64kb, 16mb or 1gb", s)
		}
		amount, _ := new(big.Float).SetString(m[1])                             // valid by sizeSyntax
		n, _ := amount.Mul(amount, big.NewFloat(float64(units[m[2]]))).Uint64() // saturates
		if n < uint64(low) || n > uint64(high) {
			return outOfRange(s, inUnits(low), inUnits(high), high == math.MaxInt)
		}
		*dst = int(n)
		return nil
	}
}

// inUnits writes a size in the largest unit that it is a multiple of.
func inUnits(n int) string {
	for _, unit := range []string{"gb", "mb", "kb"} {
		if n >= units[unit] && n%units[unit] == 0 {
			return strconv.Itoa(n/units[unit]) + unit
		}
	}
	return strconv.Itoa(n)
}
