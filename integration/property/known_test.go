package property

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// difference is a way in which the proxy is known to differ from Redis.
type difference struct {
	summary   string // as in the manual
	rejection string // part of the error; empty if the generator avoids the case
}

var (
	severalGroups = difference{"Keys without a common hash tag", "is not in the group"}
	stringLock    = difference{"Modifying a string lock in place", "redlock-proxy: the key is a lock"}
	taggedString  = difference{summary: "A string lock with a hash tag"}
	signalList    = difference{summary: "A wake-up list in a lock script"}
	noOpWrite     = difference{summary: "A write that changes nothing"}        // see watches
	notAtomic     = difference{summary: "Blocking and database-wide commands"} // see standsAlone
	missingOption = difference{summary: "Unsupported options"}                 // see unsupportedOptions

	knownDifferences = []difference{severalGroups, stringLock, taggedString, signalList, noOpWrite, notAtomic, missingOption}
)

func TestManualListsTheKnownDifferences(t *testing.T) {
	manual, err := os.ReadFile("../../docs/commands.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(manual), "| Known difference | Behavior |\n|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	rows := strings.Split(table, "\n")
	if len(rows) != len(knownDifferences) {
		t.Fatalf("the manual lists %d known differences, want %d", len(rows), len(knownDifferences))
	}
	for i, d := range knownDifferences {
		if !strings.HasPrefix(rows[i], "| "+d.summary+" |") || !strings.Contains(rows[i], d.rejection) {
			t.Errorf("got row %q, want %+v", rows[i], d)
		}
	}
	for name, option := range unsupportedOptions {
		if !strings.Contains(table, name) || !strings.Contains(table, option) {
			t.Errorf("the manual does not list %s %s as unsupported", name, option)
		}
	}
}

// layout is a way to name and use keys, with the differences that apply to it.
type layout struct {
	name      string
	keyFormat string   // takes the number of the run and a letter
	types     []string // each is the main type of one subtest
	others    []string // further parts of the syntax
	known     []difference
}

var (
	allTypes = []string{"lock", "counter", "hash", "list", "set", "zset"}

	layouts = []layout{
		{"locks", "%d%c", []string{"lock"}, []string{"database"}, nil},
		{"tagged-locks", "{%d}%c", []string{"lock"}, []string{"database"}, nil},
		untagged, tagged,
	}
	untagged = layout{"untagged", "%d%c", allTypes, []string{"rename", "database"}, []difference{severalGroups, stringLock, signalList}}
	tagged   = layout{"tagged", "{%d}%c", allTypes, []string{"rename", "database"}, []difference{taggedString}}
)

func (l layout) mayReject(r reply) bool {
	return r.failed() && slices.ContainsFunc(l.known, func(d difference) bool {
		return d.rejection != "" && strings.Contains(r.text, d.rejection)
	})
}

func createsString(name string) bool {
	return isOneOf(name, "SET SETNX SETEX PSETEX GETSET MSET MSETNX")
}

// avoidKnownDifferences keeps tagged strings in the register: a step that may
// create one becomes atomic and begins with a hash command. It also makes a
// script use the replies of its pushes.
func (l layout) avoidKnownDifferences(s step) step {
	pushes := func(c command) bool { return isOneOf(c.name(), "LPUSH RPUSH") }
	if slices.Contains(l.known, signalList) && slices.ContainsFunc(s.commands, pushes) {
		s.silent = false
	}
	creates := func(c command) bool { return createsString(c.name()) }
	if !slices.Contains(l.known, taggedString) || !slices.ContainsFunc(s.commands, creates) {
		return s
	}
	if s.call = "redis.pcall"; s.mode == pipeline {
		s.mode = transaction
	}
	s.commands = append([]command{{{text: "HLEN"}, {kind: "key"}}}, s.commands...)
	s.commands = slices.DeleteFunc(s.commands, func(c command) bool { return standsAlone(c.name()) })
	return s
}
