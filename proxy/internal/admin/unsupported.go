package admin

import (
	"bytes"
	"slices"
	"strings"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/fault"
	"redlock-proxy/resp"
)

// What Redis knows and a lock proxy does not serve. An application that meets
// such an error should learn from it what to change; unknown names get Redis's
// own text, by which clients recognise an older server.

// Reasons for a refusal, for people.
const (
	whyStructure = "lock keys support only commands for locks, semaphores and counters; use --data and --lock-keys to forward other keys"
	whyBlocking  = "multi-key pops are not supported on lock keys; use BLPOP or BZPOPMIN"
	whyFlush     = "it would release every client's locks; delete your own keys by name (SCAN lists them), or use --allow-flush for tests"
	whyMany      = "use single-key commands, or a script to change several keys"
	whyFunctions = "functions are not supported on lock keys; send the script with EVAL or EVALSHA"
	whyOperator  = "run server administration commands directly on the masters"
	whyInspect   = "to inspect the proxy, use INFO, REDLOCK STATUS or the metrics"
	whyReplicas  = "there are no replicas; the masters are independent"
)

// refusal says why a command is not supported.
type refusal struct {
	why  string
	data bool // the command suggests that an application stores non-lock data here
}

// refusals returns the reason for every command of Redis that is refused, by
// lower-case name.
func refusals() map[string]refusal {
	table := map[string]refusal{}
	for _, group := range [...]struct {
		refusal
		names string
	}{
		{refusal{why: whyStructure, data: true}, `
			hrandfield hexpire hpexpire hexpireat hpexpireat hexpiretime hpexpiretime httl hpttl hpersist hgetdel hgetex hsetex lmpop
			sdiff sdiffstore sinter sintercard sinterstore sunion sunionstore zdiff zdiffstore zinter zintercard zlexcount zmpop
			zrandmember zrangebylex zrangestore zremrangebylex zrevrangebylex zunion
			xadd xack xackdel xautoclaim xclaim xdel xdelex xgroup xinfo xlen xpending xrange xread xreadgroup xrevrange xsetid xtrim
			geoadd geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch geosearchstore
			pfadd pfcount pfmerge pfdebug pfselftest setbit getbit bitcount bitfield bitfield_ro bitop bitpos setrange sort sort_ro lcs
			dump restore`},
		{refusal{why: whyBlocking, data: true}, `blmpop bzmpop`},
		{refusal{why: whyFlush}, `flushdb flushall`},
		{refusal{why: whyMany}, `msetex copy move swapdb`},
		{refusal{why: whyFunctions}, `fcall fcall_ro function`},
		{refusal{why: whyOperator}, `shutdown save bgsave bgrewriteaof lastsave migrate restore-asking`},
		{refusal{why: whyInspect}, `debug lolwut hotkeys`},
		{refusal{why: whyReplicas}, `replicaof slaveof sync psync replconf failover`},
	} {
		for name := range strings.FieldsSeq(group.names) {
			table[name] = group.refusal
		}
	}
	return table
}

// optional are the refused commands that Redis 7.0 lacks too. A portable script probes for them.
const optional = `hexpire hpexpire hexpireat hpexpireat hexpiretime hpexpiretime httl hpttl hpersist hgetdel hgetex hsetex
	xackdel xdelex msetex hotkeys`

// Unsupported returns the lower-case names of the refused commands that a script may expect of any Redis.
func Unsupported() map[string]bool {
	names, probed := map[string]bool{}, strings.Fields(optional)
	for name := range refusals() {
		if !slices.Contains(probed, name) {
			names[name] = true
		}
	}
	return names
}

// NotServed notes a command that is not served, and returns what its client is told.
// The connection goes on.
func (s *Commands) NotServed(c *Client, args [][]byte) string {
	name, text := strings.ToLower(string(args[0][:min(len(args[0]), descriptor.MaxName)])), unknownCommand(args)
	why := s.refused[name].why
	if why != "" {
		text = Refusal(upper(args[0]), why)
	}
	if s.refused[name].data {
		s.noteData(c, name)
	}
	s.cfg.Journal.NotServed(c, args[0], why)
	c.Listed = true
	return text
}

// Refusal is the error text for what Redis knows and this proxy does not do.
func Refusal(name, why string) string {
	return "ERR redlock-proxy: " + name + " is not served: " + why
}

func (c *Client) appendRefusal(dst []byte, name, why string) []byte {
	return appendFault(dst, c.cause, fault.New(fault.Unsupported, Refusal(name, why)))
}

// refuse is a handler that always answers a [Refusal].
func refuse(name, why string) handler {
	return func(_ *Commands, c *Client, _ [][]byte, dst []byte) []byte { return c.appendRefusal(dst, name, why) }
}

// unknownCommand is Redis's text, which several clients look for: with the
// first 128 bytes of the name and of the quoted arguments, each only up to a
// NUL byte, as C prints them.
func unknownCommand(args [][]byte) string {
	var quoted strings.Builder
	for _, arg := range args[1:] {
		if quoted.Len() >= 128 {
			break
		}
		quoted.WriteString("'" + cString(arg, 128-quoted.Len()) + "' ")
	}
	return "ERR unknown command '" + cString(args[0], 128) + "', with args beginning with: " + quoted.String()
}

// unknownSubcommand is Redis's answer for CLIENT FOO.
func unknownSubcommand(_ *Commands, _ *Client, args [][]byte, dst []byte) []byte {
	return resp.AppendError(dst, "ERR unknown subcommand '"+cString(args[1], 128)+"'. Try "+upper(args[0])+" HELP.")
}

// cString is what C's "%.*s" prints of b.
func cString(b []byte, most int) string {
	b, _, _ = bytes.Cut(b[:min(len(b), most)], []byte{0})
	return string(b)
}
