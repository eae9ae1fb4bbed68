package admin

import (
	"slices"
	"testing"

	"redlock-proxy/proxy/internal/acl"
)

// TestEveryCommandIsInACategory, so that no new one is given away by accident.
func TestEveryCommandIsInACategory(t *testing.T) {
	commands := ACLCommands()
	all, _ := commands.In("all")
	for _, name := range all {
		if of := acl.CategoriesOf(name); !slices.Contains(of, "fast") && !slices.Contains(of, "slow") {
			t.Errorf("%s is neither fast nor slow: it is in no category", name)
		}
	}
	for _, category := range acl.Categories() {
		for _, name := range acl.Members(category) {
			if commands.Named(name) == nil {
				t.Errorf("there is no %s, of category %s", name, category)
			}
		}
	}
}
