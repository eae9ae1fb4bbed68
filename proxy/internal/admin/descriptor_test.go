package admin

import (
	"slices"
	"strings"
	"testing"

	"redlock-proxy/internal/catalog"
	"redlock-proxy/internal/descriptor"
	"redlock-proxy/proxy/internal/acl"
	"redlock-proxy/proxy/internal/commands"
)

func TestEveryDescriptorHasItsHandler(t *testing.T) {
	table := commandTable()
	env := commands.Env{Scripts: commands.NewScripts()}
	for _, d := range descriptor.All() {
		container, sub, _ := strings.Cut(d.Name, "|")
		handled := table[container] != nil
		switch d.Route {
		case descriptor.Keys:
			handled = !handled && env.Parse(new(commands.Command), [][]byte{[]byte(d.Name)}, 0) == catalog.WrongArity(d.Name)
		case descriptor.Blocking:
			handled = !handled && d.In("blocking")
		case descriptor.Sub:
			handled = handled && (table[container].subs == nil || table[container].subs[sub] != nil)
		}
		if !handled {
			t.Errorf("%s has no handler for its route", d.Name)
		}
		for category := range strings.FieldsSeq(d.Categories) {
			if !slices.Contains(acl.Categories(), category) {
				t.Errorf("%s has the unknown category %q", d.Name, category)
			}
		}
	}
}
