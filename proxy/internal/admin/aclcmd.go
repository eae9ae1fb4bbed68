package admin

import (
	"maps"
	"slices"
	"strings"

	"redlock-proxy/proxy/internal/acl"
	"redlock-proxy/proxy/internal/wire"
	"redlock-proxy/resp"
)

// aclCommand is ACL. Users are changed in their file.
func aclCommand() *Command {
	const file = "edit the --aclfile, then run ACL LOAD or send SIGHUP"
	return withSubs("acl",
		&Command{Name: "whoami", run: aclWhoami},
		&Command{Name: "list", run: aclList},
		&Command{Name: "users", run: aclUsers},
		&Command{Name: "getuser", run: aclGetUser},
		&Command{Name: "load", run: aclLoad},
		&Command{Name: "cat", run: aclCat},
		&Command{Name: "setuser", run: refuse("ACL SETUSER", file)},
		&Command{Name: "deluser", run: refuse("ACL DELUSER", file)},
		&Command{Name: "save", run: refuse("ACL SAVE", file)},
		&Command{Name: "help", run: help(
			"ACL WHOAMI | CAT [category]",
			"ACL LIST | USERS | GETUSER name | LOAD",
			"Users are defined by --aclfile, or by --user and --requirepass.")},
	)
}

// ACLCommands are the commands that users may be given.
func ACLCommands() *acl.Commands {
	var served []string
	for name, cmd := range commandTable() {
		if cmd.subs == nil || cmd.arity == -1 {
			served = append(served, name)
		}
		for _, sub := range cmd.subs {
			served = append(served, sub.Name)
		}
	}
	return acl.NewCommands(served, slices.Collect(maps.Keys(refusals())))
}

func aclWhoami(_ *Commands, c *Client, _ [][]byte, dst []byte) []byte {
	return resp.AppendBulkString(dst, c.user)
}

func aclUsers(s *Commands, _ *Client, _ [][]byte, dst []byte) []byte {
	return wire.AppendList(dst, s.Users.Names()...)
}

// aclList answers ACL LIST: the lines of the file, as they were understood.
func aclList(s *Commands, _ *Client, _ [][]byte, dst []byte) []byte {
	var lines []string
	for _, name := range s.Users.Names() {
		lines = append(lines, "user "+name+" "+s.Users.Find(name).Rights().String())
	}
	return wire.AppendList(dst, lines...)
}

// aclGetUser answers ACL GETUSER name.
func aclGetUser(s *Commands, c *Client, args [][]byte, dst []byte) []byte {
	user, known := s.Users.Find(string(args[2])).Rights().Show()
	if !known {
		return resp.AppendNullArray(dst, c.Proto)
	}
	dst = resp.AppendMap(dst, c.Proto, 6)
	dst = appendWords(resp.AppendBulkString(dst, "flags"), c.Proto, user.Flags)
	dst = wire.AppendList(resp.AppendBulkString(dst, "passwords"), user.Passwords...)
	dst = appendPair(dst, "commands", strings.Join(user.Commands, " "))
	dst = appendPair(dst, "keys", strings.Join(user.Keys, " "))
	dst = appendPair(dst, "channels", strings.Join(user.Channels, " "))
	return resp.AppendArray(resp.AppendBulkString(dst, "selectors"), 0)
}

// aclLoad answers ACL LOAD.
func aclLoad(s *Commands, _ *Client, _ [][]byte, dst []byte) []byte {
	if !s.Users.HaveFile() {
		return resp.AppendError(dst, "ERR This Redis instance is not configured to use an ACL file. You may want to specify users via the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) in order to store users in the Redis configuration.")
	}
	if err := s.cfg.Reload(); err != nil {
		return resp.AppendError(dst, "ERR "+err.Error()+" WARNING: ACL errors detected, no change to the previously active ACL rules was performed")
	}
	return resp.AppendStatus(dst, "OK")
}

// aclCat answers ACL CAT [category].
func aclCat(_ *Commands, _ *Client, args [][]byte, dst []byte) []byte {
	var list []string
	switch {
	case len(args) > 3:
		return resp.AppendError(dst, wrongSubcommand(args))
	case len(args) == 2:
		list = acl.Categories()
	default:
		var ok bool
		if list, ok = ACLCommands().In(strings.ToLower(string(args[2]))); !ok || is(args[2], "all") {
			return resp.AppendError(dst, "ERR Unknown category '"+cString(args[2], 128)+"'")
		}
		slices.Sort(list)
	}
	return wire.AppendList(dst, list...)
}
