package catalog

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/testenv/oracle"
	"redlock-proxy/internal/testenv/realredis"
)

func TestCatalogIsSortedAndFoundByName(t *testing.T) {
	for _, table := range [][]Command{commands[:], subcommands[:]} {
		if !slices.IsSortedFunc(table, func(a, b Command) int { return strings.Compare(a.Name, b.Name) }) {
			t.Error("not sorted")
		}
		for _, info := range table {
			if len(info.Name) >= descriptor.MaxName || info.Name != strings.ToLower(info.Name) || info.Summary == "" || info.Group == "" {
				t.Errorf("%+v", info)
			}
			if got, ok := Lookup(strings.ToUpper(info.Name)); !ok || got != info {
				t.Errorf("Lookup(%s) = %+v, %v", info.Name, got, ok)
			}
		}
	}
	for _, name := range []string{"", "|", "se", "sett", "client|", "client|nonsense", "zzz", "zzz|z"} {
		if got, ok := Lookup(name); ok {
			t.Errorf("Lookup(%q) = %+v", name, got)
		}
	}
}

func TestSubcommandsBelongToACommand(t *testing.T) {
	n := 0
	for _, info := range All() {
		n += len(Subcommands(info.Name))
	}
	if n != len(subcommands) {
		t.Errorf("%d of %d subcommands have a command", n, len(subcommands))
	}
}

func TestTheCatalogCannotBeChanged(t *testing.T) {
	All()[0].Name = "changed"
	Subcommands("client")[0].Name = "changed"
	if commands[0].Name == "changed" || Subcommands("client")[0].Name == "changed" {
		t.Error("changed")
	}
}

func TestArityErrorKnowsSubcommands(t *testing.T) {
	tests := []struct{ command, want string }{
		{"GET", "ERR wrong number of arguments for 'get' command"},
		{"get k x", "ERR wrong number of arguments for 'get' command"},
		{"GET k", ""},
		{"CLIENT", "ERR wrong number of arguments for 'client' command"},
		{"CLIENT SETNAME", "ERR wrong number of arguments for 'client|setname' command"},
		{"client setname a", ""},
		{"CLIENT NONSENSE", ""},
		{"NONSENSE", ""},
		{strings.Repeat("x", 100_000), ""},
		{"CLIENT " + strings.Repeat("x", 100_000), ""},
	}
	for _, tt := range tests {
		if got := ArityError(words(strings.Fields(tt.command))); got != tt.want {
			t.Errorf("%.40q: %q, want %q", tt.command, got, tt.want)
		}
	}
	if got := ArityError(nil); got != "" {
		t.Errorf("no arguments: %q", got)
	}
}

// arityOn returns the arity that a server should report for a command.
func arityOn(server oracle.Server, c Command) int {
	switch {
	case server.Before(7, 2) && (c.Name == "zrank" || c.Name == "zrevrank"):
		return 3 // without WITHSCORE
	case !server.Before(7, 2) && c.Name == "command|getkeys":
		return -3 // a command without arguments gets another error text
	}
	return c.Arity
}

// comparedFlags drops the flags that each version assigns differently, such as "loading" and "allow_busy",
// unless the catalog was taken from this server. Clients and ACLs rely on the remaining ones.
func comparedFlags(server oracle.Server, name string, flags []string) []string {
	if server.HasOurWording() {
		return flags
	}
	compared := []string{"write", "readonly", "admin", "pubsub", "movablekeys", "no_auth"}
	if name != "wait" { // it blocks since Redis 7.2, but never on the proxy
		compared = append(compared, "blocking")
	}
	return slices.DeleteFunc(flags, func(flag string) bool { return !slices.Contains(compared, flag) })
}

func TestCatalogIsLikeRealRedis(t *testing.T) {
	conn := realredis.Dial(t, realredis.Run(t).Addr, 2)
	server := oracle.Identify(t, conn)
	for _, info := range append(All(), allSubcommands()...) {
		reply := conn.Do([]string{"COMMAND", "INFO", info.Name})[0]
		fields := strings.Split(reply, "\r\n")
		if len(fields) < 5 || fields[1][0] != '*' || fields[1] == "*-1" {
			if v := info.Since; v != "" && v < "7.1" {
				t.Errorf("%s since %s: a real server does not know it: %q", info.Name, v, reply)
			}
			continue
		}
		var flags []string
		for _, f := range fields[6:] {
			if f[0] != '+' {
				break
			}
			flags = append(flags, f[1:])
		}
		keys := fields[6+len(flags) : 9+len(flags)]
		want := fmt.Sprintf(":%s %v [:%d :%d :%d]", fields[4][1:], comparedFlags(server, info.Name, flags), info.First, info.Last, info.Step)
		got := fmt.Sprintf(":%d %v %v", arityOn(server, info), comparedFlags(server, info.Name, strings.Fields(info.Flags)), keys)
		if got != want {
			t.Errorf("%s: %s, a real server says %s", info.Name, got, want)
		}
	}
}

func TestArityErrorsAreLikeRealRedis(t *testing.T) {
	conn := realredis.Dial(t, realredis.Run(t).Addr, 2)
	server, tried := oracle.Identify(t, conn), 0
	for _, info := range append(All(), allSubcommands()...) {
		if info.Since == "" || info.Since > "7.1" {
			continue
		}
		for n := range 7 {
			args := strings.Split(strings.ToUpper(info.Name), "|")
			args = append(args, slices.Repeat([]string{"x"}, n)...)
			got := ArityError(words(args))
			if got == "" {
				continue
			}
			tried++
			got = "-" + got + "\r\n"
			if want := server.Reconcile(got, conn.Do(args)[0]); got != want {
				t.Errorf("%q: %q, a real server says %q", args, got, want)
			}
		}
	}
	if tried < 100 {
		t.Errorf("only %d tried", tried)
	}
}

func allSubcommands() (all []Command) {
	for _, info := range All() {
		all = append(all, Subcommands(info.Name)...)
	}
	return all
}

func words(args []string) (all [][]byte) {
	for _, arg := range args {
		all = append(all, []byte(arg))
	}
	return all
}
