package data

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv"
	"redlock-proxy/resp"
)

// foreignFormats has entries of COMMAND: name, flags, first and last key, and categories if the server sends any.
var foreignFormats = map[string][]string{
	"Kvrocks": {
		"get readonly 1 1", "keys readonly,slow 0 0", "flushdb write,exclusive 0 0", "eval write,no-script 0 0",
		"xread readonly,blocking 0 0", "blmove write,blocking 1 2", "zunion readonly 0 0", "zdiffstore readonly 0 0",
		"config readonly,admin 0 0", "object readonly 2 2", "command readonly 0 0", "memory readonly 0 0",
		"json.set write 1 1", "json.get readonly 1 1", "compact readonly,no-script 0 0", "sst write,admin 1 1",
		"own.merge write,movablekeys 1 1", "own.pop write,blocking 1 1",
	},
	"Dragonfly": {
		"GET readonly,fast 1 1 @READ", "KEYS readonly 0 0 @READ,@DANGEROUS", "FLUSHDB write 0 0 @WRITE,@DANGEROUS",
		"EVAL noscript,variadic-keys 3 3 @SCRIPTING", "XREAD readonly,blocking,variadic-keys 3 3 @READ,@BLOCKING",
		"BLMOVE write,blocking 1 2 @WRITE,@BLOCKING", "ZUNION readonly,variadic-keys 2 2 @READ", "ZDIFFSTORE write,variadic-keys 3 3 @WRITE",
		"CONFIG admin 0 0 @ADMIN", "OBJECT readonly 2 2 @READ", "COMMAND loading 0 0 @CONNECTION", "MEMORY readonly 0 0 @READ",
		"JSON.SET write 1 1 @JSON", "JSON.GET readonly 1 1 @JSON", "COMPACT noscript 0 0 @SLOW", "SST write 1 1 @ADMIN",
		"OWN.MERGE write,variadic-keys 1 1 @WRITE", "OWN.POP write 1 1 @WRITE,@BLOCKING",
	},
}

func backendDescribedAs(entries []string) *Redis {
	appendList := func(b []byte, list string) []byte {
		texts := strings.Split(list, ",")
		b = resp.AppendArray(b, len(texts))
		for _, text := range texts {
			b = resp.AppendStatus(b, text)
		}
		return b
	}
	b := resp.AppendArray(nil, len(entries))
	for _, entry := range entries {
		f := strings.Fields(entry)
		b = resp.AppendInt(resp.AppendBulkString(resp.AppendArray(b, len(f)+2), f[0]), -1)
		b = append(appendList(b, f[1]), ":"+f[2]+"\r\n:"+f[3]+"\r\n:1\r\n"...)
		if len(f) > 4 {
			b = appendList(b, f[4])
		}
	}
	reply, _ := dial.Cut(string(b))
	r := &Redis{}
	r.table.Store(tableOf(reply))
	return r
}

func TestForeignBackendsCommandsAreDescribedAsOnRedis(t *testing.T) {
	tests := []struct {
		command, keys string
		has, lacks    string // categories
		hidden        bool
	}{
		{command: "GET a", keys: "a", has: "@read @string", lacks: "@admin"},
		{command: "KEYS *", has: "@dangerous"},
		{command: "FLUSHDB", has: "@dangerous @write"},
		{command: "EVAL x 1 a", keys: "a", has: "@scripting", hidden: true},
		{command: "XREAD COUNT 1 STREAMS a b 0 0", keys: "a b", has: "@blocking"},
		{command: "ZUNION 2 a b", keys: "a b", has: "@read"},
		{command: "ZDIFFSTORE a 1 b", keys: "a b", has: "@write", lacks: "@read"},
		{command: "CONFIG SET a b", has: "@admin @dangerous"},
		{command: "MEMORY USAGE a", keys: "a", has: "@read", lacks: "@admin"},
		{command: "COMMAND", has: "@connection", lacks: "@admin"},
		// The server's own commands and subcommands.
		{command: "JSON.SET a $ 1", keys: "a", has: "@write", lacks: "@read @admin @dangerous"},
		{command: "JSON.GET a", keys: "a", has: "@read", lacks: "@write @admin @dangerous"},
		{command: "OBJECT DUMP a", keys: "a", has: "@read", lacks: "@admin"},
		{command: "OWN.MERGE a 1 b", keys: "a", has: "@write", hidden: true},
		{command: "OWN.POP a 0", keys: "a", has: "@write @blocking"},
		{command: "SST a", keys: "a", has: "@admin @dangerous"},
		{command: "COMPACT", has: "@admin @dangerous", lacks: "@read", hidden: true},
		{command: "MEMORY DECOMMIT", has: "@admin @dangerous", lacks: "@read", hidden: true},
	}
	for server, entries := range testenv.Sorted(foreignFormats) {
		r := backendDescribedAs(entries)
		for _, tt := range tests {
			got, known := r.Describe(bytes.Fields([]byte(tt.command)))
			hasAll := !slices.ContainsFunc(strings.Fields(tt.has), func(category string) bool { return !got.Categories[category] })
			hasOther := slices.ContainsFunc(strings.Fields(tt.lacks), func(category string) bool { return got.Categories[category] })
			if keys := string(bytes.Join(got.Keys, []byte(" "))); !known || keys != tt.keys || !hasAll || hasOther || got.Hidden != tt.hidden {
				t.Errorf("%s: got the keys %q, %v and hidden %v; want %+v", server, keys, got.Categories, got.Hidden, tt)
			}
		}
		if _, known := r.Describe(bytes.Fields([]byte("WAITAOF 0 0 0"))); known {
			t.Errorf("%s: WAITAOF is known, although the server lacks it", server)
		}
	}
}

func TestForeignBackendDecidesWhatAScriptCanRun(t *testing.T) {
	for server, entries := range testenv.Sorted(foreignFormats) {
		script, _ := backendDescribedAs(entries).Describe(bytes.Fields([]byte("EVAL x 0")))
		runs := map[string]bool{}
		for _, c := range script.Runs {
			runs[c.Name] = true
		}
		// Redis's scripts cannot run CONFIG SET.
		for name, want := range map[string]bool{"flushdb": true, "json.set": true, "config|set": true, "compact": false, "eval": false} {
			if runs[name] != want {
				t.Errorf("%s: a script can run %s: got %v, want %v", server, name, runs[name], want)
			}
		}
	}
}

func TestForeignBackendSharesNoConnectionWithABlockingCommand(t *testing.T) {
	for server, entries := range testenv.Sorted(foreignFormats) {
		r, hasCategories := backendDescribedAs(entries), server == "Dragonfly"
		for command, want := range map[string]bool{
			"XREAD BLOCK 0 STREAMS a $": false, "BLMOVE a b LEFT RIGHT 0": false, "OWN.POP a 0": false,
			"GET a": hasCategories, "JSON.GET a": hasCategories,
		} {
			if got := r.MayShare(bytes.Fields([]byte(command))); got != want {
				t.Errorf("%s: %s may share a connection: got %v, want %v", server, command, got, want)
			}
		}
	}
}

func TestOneDeviationMakesATableForeign(t *testing.T) {
	for _, entry := range []string{
		"get readonly 1 1", "keys readonly 0 0 @read", "blpop write 1 -2 @write", "eval noscript 0 0 @scripting",
		"xread readonly 3 3 @read,@blocking", "zunion readonly 0 0 @read",
	} {
		r := backendDescribedAs([]string{entry, "flushall write 0 0 @write"})
		if got, _ := r.Describe(bytes.Fields([]byte("FLUSHALL"))); !got.Categories["@dangerous"] {
			t.Errorf("beside %q, FLUSHALL has %v; want the built-in categories", entry, got.Categories)
		}
	}
}
