package acl

import (
	"slices"
	"strings"

	"redlock-proxy/internal/catalog"
	"redlock-proxy/internal/descriptor"
	"redlock-proxy/proxy/internal/commands"
)

// categories are those of Redis 7.0.
var categories = strings.Fields(`keyspace read write string connection transaction scripting pubsub admin dangerous
	fast slow set sortedset list hash bitmap hyperloglog geo stream blocking`)

// members holds the commands of each category.
var members = func() map[string][]string {
	byCategory := map[string][]string{}
	for _, d := range descriptor.All() {
		for category := range strings.FieldsSeq(d.Categories) {
			byCategory[category] = append(byCategory[category], d.Name)
		}
	}
	return byCategory
}()

// Commands are what rules are about, each by its name in errors, like "get" or
// "client|id".
type Commands struct {
	all    []string
	byWord map[string][]string // those that a rule means by a word
	inert  map[string]bool     // known to Redis, and served to nobody
}

// NewCommands returns those that are served, the commands for locks besides, and
// remembers which others Redis has: rules may name them.
func NewCommands(served, refused []string) *Commands {
	n := &Commands{byWord: map[string][]string{}, inert: map[string]bool{}}
	for _, name := range served {
		n.add(name)
	}
	for _, info := range catalog.All() {
		if commands.IsLock([]byte(info.Name)) {
			n.add(info.Name)
		}
	}
	for _, name := range refused {
		n.inert[name] = !slices.Contains(n.all, name)
	}
	return n
}

func (n *Commands) add(name string) {
	n.all = append(n.all, name)
	n.byWord[name] = append(n.byWord[name], name)
	if container, _, ok := strings.Cut(name, "|"); ok {
		n.byWord[container] = append(n.byWord[container], name)
	}
}

// Named are the commands that a rule means by a name: a command with its
// subcommands, or one of these.
func (n *Commands) Named(word string) []string { return n.byWord[word] }

// In are the commands of a category; there may be none. ok is false if there is
// no such category.
func (n *Commands) In(category string) (names []string, ok bool) {
	if category == "all" {
		return n.all, true
	}
	for _, name := range n.all {
		if isIn(name, category) {
			names = append(names, name)
		}
	}
	return names, slices.Contains(categories, category)
}

// Categories are the names of all.
func Categories() (names []string) { return slices.Clone(categories) }

// Members are the commands of a category, containers in the place of all that they
// contain.
func Members(category string) []string { return slices.Clone(members[category]) }

// CategoriesOf are those of a command, or of a subcommand and its container.
func CategoriesOf(name string) (names []string) {
	for _, c := range categories {
		if isIn(name, c) {
			names = append(names, c)
		}
	}
	return names
}

func isIn(name, category string) bool {
	container, _, _ := strings.Cut(name, "|")
	return slices.Contains(members[category], name) || slices.Contains(members[category], container)
}
