package data

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv/realredis"
)

var update = flag.Bool("update", false, "merge the commands of the redis-server on PATH into builtin_commands.json")

// zeroField matches a field that the file leaves out. The first one is Name in a command, and Word in a key specification.
var zeroField = regexp.MustCompile(`,"\w+":(false|0|null|\{\})|"Word":"",?`)

func formatCommand(c *command) string {
	text, err := json.Marshal(c)
	if err != nil {
		panic(err)
	}
	return fmt.Sprintf("%q: %s", c.Name, zeroField.ReplaceAll(text, nil))
}

func formatTable(t table) string {
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(t)) {
		lines = append(lines, formatCommand(t[name]))
	}
	return "{\n" + strings.Join(lines, ",\n") + "\n}\n"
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
		t.Error("parsing builtin_commands.json loses information")
	}
	if *update {
		maps.Copy(builtin, live)
		if err := os.WriteFile("builtin_commands.json", []byte(formatTable(builtin)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range strings.Fields("get mset xread zunionstore sort eval object|encoding flushall") {
		if got, want := formatCommand(builtin[name]), formatCommand(live[name]); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
