package admin

import (
	"path"
	"slices"
	"strings"

	"redlock-proxy/internal/catalog"
	"redlock-proxy/internal/descriptor"
	"redlock-proxy/proxy/internal/acl"
	"redlock-proxy/proxy/internal/wire"
	"redlock-proxy/resp"
)

// commandCommand is COMMAND, which describes what is served.
func commandCommand() *Command {
	cmd := withSubs("command",
		&Command{Name: "count", run: number(int64(len(catalog.All())))},
		&Command{Name: "info", run: commandInfo},
		&Command{Name: "docs", run: commandDocs},
		&Command{Name: "list", run: commandList},
		&Command{Name: "getkeys", run: commandGetKeys},
		&Command{Name: "help", run: help(
			"COMMAND | COMMAND COUNT | INFO [name ...] | DOCS [name ...]",
			"COMMAND LIST [FILTERBY MODULE name|ACLCAT category|PATTERN pattern]",
			"COMMAND GETKEYS command [arg ...]")},
	)
	cmd.run = func(s *Commands, c *Client, args [][]byte, dst []byte) []byte {
		if len(args) > 1 {
			return unknownSubcommand(s, c, args, dst)
		}
		return appendInfos(dst, c.Proto, catalog.All())
	}
	return cmd
}

// commandInfo answers COMMAND INFO [name ...]; an unknown name gives a null.
func commandInfo(_ *Commands, c *Client, args [][]byte, dst []byte) []byte {
	if len(args) == 2 {
		return appendInfos(dst, c.Proto, catalog.All())
	}
	dst = resp.AppendArray(dst, len(args)-2)
	for _, name := range args[2:] {
		if one, ok := catalog.Lookup(string(name)); ok {
			dst = appendInfo(dst, c.Proto, one)
		} else {
			dst = resp.AppendNull(dst, c.Proto)
		}
	}
	return dst
}

func appendInfos(dst []byte, proto int, list []catalog.Command) []byte {
	dst = resp.AppendArray(dst, len(list))
	for _, one := range list {
		dst = appendInfo(dst, proto, one)
	}
	return dst
}

// appendInfo appends the ten elements that Redis 7 has for a command. Tips and
// key specifications are left empty: the key positions say the same.
func appendInfo(dst []byte, proto int, one catalog.Command) []byte {
	dst = resp.AppendArray(dst, 10)
	dst = resp.AppendBulkString(dst, one.Name)
	dst = resp.AppendInt(dst, int64(one.Arity))
	dst = appendWords(dst, proto, strings.Fields(one.Flags))
	for _, n := range [...]int{one.First, one.Last, one.Step} {
		dst = resp.AppendInt(dst, int64(n))
	}
	dst = appendWords(dst, proto, categories(one))
	dst = resp.AppendSet(dst, proto, 0)
	dst = resp.AppendSet(dst, proto, 0)
	subs := catalog.Subcommands(one.Name)
	if len(subs) == 0 {
		return resp.AppendSet(dst, proto, 0)
	}
	return appendInfos(dst, proto, subs)
}

// appendWords appends a set of simple strings.
func appendWords(dst []byte, proto int, words []string) []byte {
	dst = resp.AppendSet(dst, proto, len(words))
	for _, word := range words {
		dst = resp.AppendStatus(dst, word)
	}
	return dst
}

// categories are the ACL categories of a command, or of a subcommand.
func categories(one catalog.Command) []string {
	list := acl.CategoriesOf(one.Name)
	for i := range list {
		list[i] = "@" + list[i]
	}
	return list
}

// commandDocs answers COMMAND DOCS [name ...]: a map from name to description;
// unknown names are left out.
func commandDocs(_ *Commands, c *Client, args [][]byte, dst []byte) []byte {
	list := catalog.All()
	if len(args) > 2 {
		list = nil
		for _, name := range args[2:] {
			if one, ok := catalog.Lookup(string(name)); ok {
				list = append(list, one)
			}
		}
	}
	return appendDocs(dst, c.Proto, list)
}

func appendDocs(dst []byte, proto int, list []catalog.Command) []byte {
	dst = resp.AppendMap(dst, proto, len(list))
	for _, one := range list {
		subs, pairs := catalog.Subcommands(one.Name), 3
		if len(subs) > 0 {
			pairs++
		}
		dst = resp.AppendBulkString(dst, one.Name)
		dst = resp.AppendMap(dst, proto, pairs)
		dst = appendPair(dst, "summary", one.Summary)
		dst = appendPair(dst, "since", one.Since)
		dst = appendPair(dst, "group", one.Group)
		if len(subs) > 0 {
			dst = appendDocs(resp.AppendBulkString(dst, "subcommands"), proto, subs)
		}
	}
	return dst
}

// commandList answers COMMAND LIST [FILTERBY kind value].
func commandList(_ *Commands, _ *Client, args [][]byte, dst []byte) []byte {
	keep := func(catalog.Command) bool { return true }
	if len(args) > 2 {
		if len(args) != 5 || !is(args[2], "filterby") {
			return resp.AppendError(dst, errSyntax)
		}
		if keep = listFilter(args[3], strings.ToLower(string(args[4]))); keep == nil {
			return resp.AppendError(dst, errSyntax)
		}
	}
	var names []string
	for _, one := range catalog.All() {
		if keep(one) {
			names = append(names, one.Name)
		}
	}
	return wire.AppendList(dst, names...)
}

// listFilter returns what FILTERBY asks for, nil if there is no such filter.
func listFilter(kind []byte, value string) func(catalog.Command) bool {
	switch {
	case is(kind, "module"):
		return func(catalog.Command) bool { return false }
	case is(kind, "aclcat"):
		return func(one catalog.Command) bool { return slices.Contains(acl.CategoriesOf(one.Name), value) }
	case is(kind, "pattern"):
		return func(one catalog.Command) bool {
			hit, _ := path.Match(value, one.Name)
			return hit
		}
	}
	return nil
}

// commandGetKeys answers COMMAND GETKEYS command [arg ...].
func commandGetKeys(_ *Commands, _ *Client, args [][]byte, dst []byte) []byte {
	inner := args[2:]
	if _, known := catalog.Lookup(string(inner[0])); !known {
		return resp.AppendError(dst, "ERR Invalid command specified")
	}
	if catalog.ArityError(inner) != "" {
		return resp.AppendError(dst, "ERR Invalid number of arguments specified for command")
	}
	d := descriptor.For(inner)
	switch {
	case !d.HasKeys():
		return resp.AppendError(dst, "ERR The command has no key arguments")
	case d.Keys.Counted && d.Keys.CountedIn(inner) == nil && !d.Does(descriptor.Script):
		return resp.AppendError(dst, "ERR Invalid arguments specified for command")
	}
	var keys [][]byte
	for key := range d.KeysIn(inner) {
		keys = append(keys, key)
	}
	return wire.AppendList(dst, keys...)
}
