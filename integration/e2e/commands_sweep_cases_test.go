package e2e

import (
	"crypto/sha1"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
)

// This file builds a valid call of each command from the server's COMMAND DOCS.

const (
	// notSwept are the commands that stop a server, fork it, load code into it or connect it to another.
	notSwept = `shutdown debug bgsave bgrewriteaof module|load* module|unload hotkeys|start pfselftest
		replicaof slaveof failover migrate replconf sync psync`
	// neverServed are the commands that need a cluster, a file, another setting or a particular moment.
	neverServed = `cluster|* clusterscan asking readonly readwrite trimslots acl|load acl|save config|rewrite client|caching
		object|freq latency|graph script|debug script|kill function|kill exec discard`

	sweepScript  = "return(1)"
	sweepLibrary = "#!lua name=%s\nredis.register_function{function_name='%[1]s', callback=function() return 1 end, flags={'no-writes'}}"
)

// sweepData creates one key for each group of commands, and names it after that group.
// A server that lacks a type rejects its line.
const sweepData = `FLUSHALL; FUNCTION FLUSH; ACL DELUSER a; ACL SETUSER only-on-the-backend;
	 SET string 1; HSET hash a 1; RPUSH list a b c; SADD set a; ZADD sorted-set 1 a;
	GEOADD geo 1 1 a; PFADD hyperloglog a; ARSET array 1 a; VADD module VALUES 1 1 a;
	XADD stream 1-1 a 1; XGROUP CREATE stream a 0; XREADGROUP GROUP a a STREAMS stream >; XADD stream 2-1 a 1; SCRIPT LOAD ` + sweepScript

// writtenCalls are the calls that cannot be derived. A command may have several.
const writtenCalls = `BITOP AND new string; COPY string new; RENAME string new; RENAMENX string new; LCS string string; MSETEX 1 new a;
	SORT list ALPHA; SORT_RO list ALPHA; SCAN 0; HSCAN hash 0; SSCAN set 0; ZSCAN sorted-set 0; SWAPDB 1 2; PFDEBUG ENCODING hyperloglog;
	ZRANGEBYLEX sorted-set - +; ZREVRANGEBYLEX sorted-set + -; ZLEXCOUNT sorted-set - +; ZREMRANGEBYLEX sorted-set - +;
	GEOSEARCH geo FROMMEMBER a BYRADIUS 1 m; GEOSEARCHSTORE new geo FROMMEMBER a BYRADIUS 1 m;
	XADD stream 3-1 a 1; XRANGE stream - +; XREVRANGE stream + -; XREAD STREAMS stream 0; XREADGROUP GROUP a a STREAMS stream >;
	XACK stream a 1-1; XDEL stream 1-1; XCLAIM stream a a 0 1-1; XAUTOCLAIM stream a a 0 0; XSETID stream 9-1; XTRIM stream MAXLEN 1;
	XGROUP CREATE stream b 0; XGROUP SETID stream a 0; XDELEX stream IDS 1 1-1; XACKDEL stream a IDS 1 1-1; XNACK stream a FAIL IDS 1 1-1;
	XCFGSET stream IDMP-DURATION 10; XIDMPRECORD stream a a 1-1;
	VADD module VALUES 1 1 b; VSIM module ELE a; VRANGE module - +; VDIM module; VCARD module; VINFO module; VEMB module a; VLINKS module a;
	VGETATTR module a; VSETATTR module a {}; VISMEMBER module a; VRANDMEMBER module; VREM module a;
	FCALL a 0; FCALL_RO a 0; WAIT 0 1; WAITAOF 0 0 1; INFO server; CONFIG GET maxmemory; CONFIG SET maxmemory 0;
	COMMAND GETKEYS GET string; COMMAND GETKEYSANDFLAGS GET string; COMMAND INFO get; COMMAND DOCS get; COMMANDLOG GET 1 slow;
	AUTH default a; ACL GETUSER default; ACL DRYRUN default GET string; PUBSUB NUMSUB a; PUBSUB SHARDNUMSUB a;
	CLIENT REPLY ON; CLIENT REPLY OFF; CLIENT REPLY SKIP; CLIENT TRACKING OFF; CLIENT KILL ID 999999999; CLIENT UNBLOCK 999999999;
	CLIENT NO-EVICT OFF; CLIENT IMPORT-SOURCE OFF; CLIENT PAUSE 0`

func splitCalls(text string) (calls [][]string) {
	for call := range strings.SplitSeq(text, ";") {
		calls = append(calls, strings.Fields(call))
	}
	return calls
}

// callsWithPayloads returns the calls that have a script or a dump among their arguments.
func callsWithPayloads(t *testing.T, server *redis.Client) [][]string {
	t.Helper()
	value, err := server.Dump(t.Context(), "string").Result()
	noError(t, err)
	functions, err := server.FunctionDump(t.Context()).Result()
	noError(t, err)
	sha := fmt.Sprintf("%x", sha1.Sum([]byte(sweepScript)))
	return [][]string{
		{"EVAL", sweepScript, "1", "string"}, {"EVAL_RO", sweepScript, "1", "string"}, {"EVALSHA", sha, "1", "string"}, {"EVALSHA_RO", sha, "1", "string"},
		{"SCRIPT", "LOAD", sweepScript}, {"SCRIPT", "EXISTS", sha}, {"SCRIPT", "SHOW", sha},
		{"FUNCTION", "LOAD", fmt.Sprintf(sweepLibrary, "b")}, {"FUNCTION", "RESTORE", functions, "FLUSH"},
		{"RESTORE", "new", "0", value}, {"RESTORE-ASKING", "new", "0", value},
	}
}

// sweptCommand is a command or subcommand of the server.
type sweptCommand struct {
	name   string // as in "client|id"
	calls  [][]string
	varies bool // its reply is not deterministic
}

// serverDoc is a map in the reply to COMMAND DOCS.
type serverDoc = map[any]any

// sweptCommands returns the commands of a server that has the sweep's data.
func sweptCommands(t *testing.T, server *redis.Client) (commands []sweptCommand) {
	t.Helper()
	reply, err := server.Do(t.Context(), "COMMAND", "DOCS").Result()
	noError(t, err)
	docs, written := leafDocs(reply), append(splitCalls(writtenCalls), callsWithPayloads(t, server)...)
	for _, name := range slices.Sorted(maps.Keys(docs)) {
		if isAmong(name, notSwept) {
			continue
		}
		words := strings.Split(strings.ToUpper(name), "|")
		calls := slices.DeleteFunc(slices.Clone(written), func(call []string) bool { return !beginsWith(call, words) })
		if len(calls) == 0 {
			calls = [][]string{append(words, requiredArguments(docField[[]any](docs[name], "arguments"), docField[string](docs[name], "group"))...)}
		}
		info, err := server.Do(t.Context(), "COMMAND", "INFO", name).Result()
		noError(t, err)
		varies := strings.Contains(fmt.Sprint(info), "nondeterministic_output") || name == "vlinks" // it shows a random level
		commands = append(commands, sweptCommand{name, calls, varies})
	}
	return commands
}

// leafDocs replaces each container by its subcommands.
func leafDocs(reply any) map[string]serverDoc {
	docs := map[string]serverDoc{}
	for name, doc := range reply.(serverDoc) {
		if subcommands, ok := doc.(serverDoc)["subcommands"]; ok {
			maps.Copy(docs, leafDocs(subcommands))
		} else {
			docs[strings.ToLower(name.(string))] = doc.(serverDoc)
		}
	}
	return docs
}

// docField returns the zero value for a field that the server has left out.
func docField[T any](doc serverDoc, name string) T {
	value, _ := doc[name].(T)
	return value
}

func requiredArguments(specs []any, group string) (args []string) {
	for _, spec := range specs {
		spec := spec.(serverDoc)
		if slices.Contains(docField[[]any](spec, "flags"), "optional") {
			continue
		}
		if token := docField[string](spec, "token"); token != "" {
			args = append(args, token)
		}
		switch parts := docField[[]any](spec, "arguments"); spec["type"] {
		case "pure-token":
		case "oneof":
			args = append(args, requiredArguments(parts[:1], group)...)
		case "block":
			args = append(args, requiredArguments(parts, group)...)
		default:
			args = append(args, sampleArgument(docField[string](spec, "type"), docField[string](spec, "name"), group))
		}
	}
	return args
}

// sampleArgument chooses times so late that nothing expires during a case.
func sampleArgument(kind, name, group string) string {
	switch {
	case kind == "key" && isAmong(group, "generic bitmap server transactions"):
		return "string"
	case kind == "key":
		return group
	case kind == "unix-time" && strings.Contains(name, "milli"):
		return "4000000000000"
	case kind == "unix-time":
		return "4000000000"
	case isAmong(name, "seconds milliseconds"):
		return "1000000"
	case kind == "integer", kind == "double", isAmong(name, "min max start stop end"):
		return "1"
	case kind == "pattern":
		return "a*"
	}
	return "a"
}

// isAmong reports whether a name matches one of several patterns, which are separated by white space.
func isAmong(name, patterns string) bool {
	return slices.ContainsFunc(strings.Fields(patterns), func(pattern string) bool {
		matches, err := path.Match(pattern, name)
		return matches && err == nil
	})
}

func beginsWith(call, words []string) bool {
	return len(call) >= len(words) && slices.Equal(call[:len(words)], words)
}
