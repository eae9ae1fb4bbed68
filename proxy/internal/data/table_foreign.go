package data

import (
	"maps"
	"slices"
	"strings"

	"redlock-proxy/internal/dial"
)

// Kvrocks, Dragonfly and Redis 5 reply to COMMAND without Redis's categories, and the first two omit
// some keys. Their reply says which commands exist and which of them a script can run. The built-in
// table describes the standard ones.

// followsRedis reports whether a server's table shows what ACLs and shared connections depend on.
// A sample that the server lacks, because it has been renamed, proves nothing.
func (t table) followsRedis() bool {
	for name, isRight := range map[string]func(*command) bool{
		"get":    func(c *command) bool { return c.Categories["@read"] },
		"keys":   func(c *command) bool { return c.Categories["@dangerous"] },
		"blpop":  func(c *command) bool { return c.Categories["@blocking"] },
		"eval":   func(c *command) bool { return c.Script },
		"xread":  func(c *command) bool { return len(c.Keys) > 0 && c.Keys[0].Word != "" },
		"zunion": func(c *command) bool { return len(c.Keys) > 0 && c.Keys[0].Counted },
	} {
		if c := t[name]; c != nil && !isRight(c) {
			return false
		}
	}
	return true
}

// foreignTableOf reads the reply to COMMAND of a server that does not follow Redis's format.
func foreignTableOf(r dial.Reply) table {
	stated := table{}
	for _, entry := range r.Elements() {
		if e := entry.Elements(); len(e) >= 6 {
			c := foreignCommandOf(e)
			stated[c.Name] = c
		}
	}
	t := maps.Clone(stated)
	for name, standard := range *builtinTable() {
		container, _, _ := strings.Cut(name, "|")
		own := stated[container]
		switch {
		case own == nil:
		case standard.Container && name != "command": // only COMMAND also runs without a subcommand
			own.Container = true // the server may have subcommands of its own, which keep its description
		default:
			c := *standard
			c.Scriptable = own.Scriptable
			c.Shareable = own.Shareable && standard.Shareable
			t[name] = &c
		}
	}
	return t
}

// foreignCommandOf derives a command's categories from its flags, as Redis does. A command that states
// no key may use any, or manage the server, so it counts as administrative.
func foreignCommandOf(e []dial.Reply) *command {
	flags := lowerCaseTexts(e[2])
	has := func(names ...string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return flags[name] })
	}
	c := &command{Name: strings.ToLower(e[0].Text), Keys: keyRangeOf(e), Write: has("write"), Categories: map[string]bool{}}
	if len(e) > 6 {
		c.Categories = lowerCaseTexts(e[6])
	}
	hasCategories, namesNoKey := len(c.Categories) > 0, len(c.Keys) == 0
	isAdmin := namesNoKey || has("admin") || c.Categories["@admin"]
	for category, applies := range map[string]bool{
		"@admin":     isAdmin,
		"@dangerous": isAdmin,
		"@write":     c.Write,
		"@blocking":  has("blocking"),
		"@slow":      !has("fast") && !c.Categories["@fast"],
	} {
		if applies {
			c.Categories[category] = true
		}
	}
	c.Categories["@read"] = !c.Write && !isAdmin // Kvrocks flags even COMPACT as readonly
	c.Hidden = namesNoKey || has("movablekeys", "variadic-keys")
	c.Scriptable = !has("noscript", "no-script")
	c.Shareable = c.Scriptable && hasCategories && !c.Categories["@blocking"] && !has("module")
	return c
}

func lowerCaseTexts(list dial.Reply) map[string]bool {
	texts := map[string]bool{}
	for _, e := range list.Elements() {
		texts[strings.ToLower(e.Text)] = true
	}
	return texts
}
