package data

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/redlock/dial"
	"redlock-proxy/resp/realredis"
)

var update = flag.Bool("update", false, "merge the commands of the redis-server on PATH into builtin_commands.txt")

func formatCommand(c *command) string {
	words := slices.Collect(maps.Keys(c.categories))
	for name, set := range c.properties() {
		if *set {
			words = append(words, name)
		}
	}
	slices.Sort(words)
	for _, p := range c.keys {
		words = append(words, fmt.Sprintf(placesFormat, p.word, p.from, p.last, p.step, p.limit, p.counted, p.count, p.first))
	}
	return c.name + " " + strings.Join(words, " ") + "\n"
}

func formatTable(t table) string {
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(t)) {
		text.WriteString(formatCommand(t[name]))
	}
	return text.String()
}

func TestBuiltinTable(t *testing.T) {
	conn, err := new(Redis).openAt(t.Context(), realredis.Run(t).Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	reply, err := query(&dial.Conn{Conn: conn}, time.Minute, "COMMAND")
	if err != nil {
		t.Fatal(err)
	}
	builtin, live := maps.Clone(*builtinTable()), *tableOf(reply)
	if formatTable(builtin) != builtinCommands {
		t.Error("parsing builtin_commands.txt loses information")
	}
	if *update {
		maps.Copy(builtin, live)
		if err := os.WriteFile("builtin_commands.txt", []byte(formatTable(builtin)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range strings.Fields("get mset xread zunionstore sort eval object|encoding flushall") {
		if got, want := formatCommand(builtin[name]), formatCommand(live[name]); got != want {
			t.Errorf("got %swant %s", got, want)
		}
	}
}
