package admin

import (
	"bytes"
	"strings"

	"redlock-proxy/resp"
)

// What Redis knows and a lock proxy does not serve. An application that meets
// such an error should learn from it what to change; unknown names get Redis's
// own text, by which clients recognise an older server.

// Reasons for a refusal, for people.
const (
	whyStructure = "of hashes, lists, sets, sorted sets and strings there is what locks, semaphores and counters need, and no more. Keep other data on a Redis of its own"
	whyBlocking  = "it takes from several keys at once; use BLPOP or BZPOPMIN"
	whyFlush     = "it would free every lock of every client, and a master that misses it would still hold them; delete your own keys by name (SCAN lists them); a proxy for tests is started with --allow-flush"
	whyMany      = "several keys cannot be changed at once by it; take one lock, or use a script over the keys"
	whySharded   = "shard channels belong to clusters, and this is none; use SUBSCRIBE and PUBLISH"
	whyFunctions = "functions are not there; send the script with EVAL or EVALSHA"
	whyOperator  = "it manages a Redis server, and this is none; use it on the masters"
	whyInspect   = "it looks into a Redis server, and this is none; see INFO, REDLOCK STATUS and the metrics"
	whyReplicas  = "there are no replicas; the masters are independent"
)

// refusals returns the reason for every command of Redis that is refused, by
// lower-case name.
func refusals() map[string]string {
	table := map[string]string{}
	for _, group := range [...]struct{ why, names string }{
		{whyStructure, `
			hrandfield hexpire hpexpire hexpireat hpexpireat hexpiretime hpexpiretime httl hpttl hpersist hgetdel hgetex hsetex lmpop
			sdiff sdiffstore sinter sintercard sinterstore sunion sunionstore zdiff zdiffstore zinter zintercard zlexcount zmpop
			zrandmember zrangebylex zrangestore zremrangebylex zrevrangebylex zunion
			xadd xack xackdel xautoclaim xclaim xdel xdelex xgroup xinfo xlen xpending xrange xread xreadgroup xrevrange xsetid xtrim
			geoadd geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch geosearchstore
			pfadd pfcount pfmerge pfdebug pfselftest setbit getbit bitcount bitfield bitfield_ro bitop bitpos setrange sort sort_ro lcs`},
		{whyBlocking, `blmpop bzmpop`},
		{whyFlush, `flushdb flushall`},
		{whyMany, `msetex copy move swapdb`},
		{whySharded, `ssubscribe sunsubscribe spublish`},
		{whyFunctions, `fcall fcall_ro function`},
		{whyOperator, `shutdown save bgsave bgrewriteaof lastsave migrate restore restore-asking dump`},
		{whyInspect, `debug lolwut hotkeys`},
		{whyReplicas, `replicaof slaveof sync psync replconf failover`},
	} {
		for name := range strings.FieldsSeq(group.names) {
			table[name] = group.why
		}
	}
	return table
}

// NotServed notes a command that is not served, and returns what its client is told.
// The connection goes on.
func (s *Commands) NotServed(c *Client, args [][]byte) string {
	name, text := "", unknownCommand(args)
	if len(args[0]) <= maxName {
		name = strings.ToLower(string(args[0]))
	}
	why := s.refused[name]
	if why != "" {
		text = Refusal(upper(args[0]), why)
	}
	if isData(why) {
		s.noteData(c, name)
	}
	s.cfg.Journal.NotServed(c, args[0], why)
	return text
}

// Refusal is the error text for what Redis knows and this proxy does not do.
func Refusal(name, why string) string {
	return "ERR redlock-proxy keeps locks only, " + name + " is not served: " + why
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
	if len(b) > most {
		b = b[:most]
	}
	if end := bytes.IndexByte(b, 0); end >= 0 {
		b = b[:end]
	}
	return string(b)
}
