package descriptor_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/testenv"
)

// manualRows are the rows of the manual's table of commands.
var manualRows = []struct {
	group    string // as in COMMAND DOCS
	title    string
	needData string // examples of the group's commands that only a data backend runs
}{
	{"string", "Strings", "MSETEX SETBIT SETRANGE"},
	{"generic", "Generic", "COPY DUMP SORT WAITAOF"},
	{"hash", "Hashes", "HEXPIRE HRANDFIELD"},
	{"list", "Lists", "BLMPOP LMPOP"},
	{"set", "Sets", "SDIFF SINTER SUNION"},
	{"sorted-set", "Sorted sets", "ZMPOP ZRANGEBYLEX ZUNION"},
	{"scripting", "Scripts", "FCALL FUNCTION"},
	{"transactions", "Transactions", ""},
	{"pubsub", "Pub/sub", ""},
	{"connection", "Connection", ""},
	{"cluster", "Cluster", ""},
	{"server", "Server", "BGSAVE SWAPDB"},
}

// unlistedGroups has the group of each served command that COMMAND does not list.
var unlistedGroups = map[string]string{"acl": "server", "asking": "cluster", "flushall": "server", "flushdb": "server"}

// Run this test with UPDATE_README=1 to rewrite the table.
func TestManualListsEveryCommand(t *testing.T) {
	const start, end = "<!-- commands: made by go test ./internal/descriptor -->\n", "<!-- end of commands -->"
	served := servedByGroup()
	var table strings.Builder
	table.WriteString("| Group | Supported | Only with `--data` (examples) |\n|---|---|---|\n")
	for _, row := range manualRows {
		fmt.Fprintf(&table, "| %s | %s | %s |\n", row.title, codeSpan(served[row.group]), codeSpan(strings.Fields(row.needData)))
		delete(served, row.group)
	}
	if len(served) > 0 {
		t.Fatalf("these groups have no row in manualRows: %q", served)
	}
	testenv.CheckGenerated(t, "../../docs/commands.md", start, end, table.String())
}

func TestCommandsThatNeedDataAreNotServed(t *testing.T) {
	for _, row := range manualRows {
		for name := range strings.FieldsSeq(row.needData) {
			if descriptor.RouteOf([]byte(name)) != descriptor.Unknown {
				t.Errorf("%s is served, but manualRows says that it needs --data", name)
			}
		}
	}
}

// servedByGroup returns the sorted names of each group's commands, without subcommands.
func servedByGroup() map[string][]string {
	served := map[string][]string{}
	for _, d := range descriptor.All() {
		if d.Route != descriptor.Sub {
			group := cmp.Or(d.Doc.Group, unlistedGroups[d.Name])
			served[group] = append(served[group], strings.ToUpper(d.Name))
		}
	}
	return served
}

func codeSpan(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return "`" + strings.Join(names, " ") + "`"
}
