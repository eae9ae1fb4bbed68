package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/resp"
)

// maxAttribute bounds the names that a connection keeps for its lifetime.
const maxAttribute = 1024

// clientCommand is CLIENT and its subcommands.
func clientCommand() *Command {
	return withSubs("client",
		&Command{Name: "id", run: clientID},
		&Command{Name: "setname", run: clientSetName},
		&Command{Name: "getname", run: clientGetName},
		&Command{Name: "setinfo", run: clientSetInfo},
		&Command{Name: "info", run: clientInfo},
		&Command{Name: "list", run: clientList},
		&Command{Name: "no-evict", run: clientSwitch(func(c *Client, on bool) { c.noEvict = on })},
		&Command{Name: "no-touch", run: clientSwitch(func(c *Client, on bool) { c.noTouch = on })},
		&Command{Name: "capa", run: ok},
		&Command{Name: "reply", run: clientReply},
		&Command{Name: "tracking", run: clientTracking},
		&Command{Name: "trackinginfo", run: clientTrackingInfo},
		&Command{Name: "caching", run: clientCaching},
		&Command{Name: "getredir", run: clientGetRedir},
		&Command{Name: "unblock", run: clientUnblock},
		&Command{Name: "maint_notifications", run: clientMaintenance},
		&Command{Name: "kill", run: clientKill},
		&Command{Name: "pause", run: refuse("CLIENT PAUSE", "paused clients could not extend their locks before they expire")},
		&Command{Name: "unpause", run: ok},
		&Command{Name: "help", run: help(
			"CLIENT ID | GETNAME | SETNAME name | SETINFO lib-name|lib-ver value",
			"CLIENT INFO | LIST [TYPE type] [ID id [id ...]] | UNBLOCK id [TIMEOUT|ERROR]",
			"CLIENT KILL addr | KILL ID|ADDR|LADDR|TYPE|USER|MAXAGE|SKIPME value ...: closes clients of this proxy; their locks stay held.",
			"CLIENT NO-EVICT on|off | NO-TOUCH on|off | REPLY on | CAPA capability ...",
			"CLIENT TRACKING on|off [option ...] | CACHING yes|no: cached lock keys are invalidated within 250 ms.",
			"Maintenance notifications are not supported.")},
	)
}

// It is refused always: go-redis 9.16 to 9.20 treats a later refusal as fatal once
// one was accepted.
var errMaint = Refusal("CLIENT MAINT_NOTIFICATIONS", "there is no maintenance to announce")

func clientMaintenance(_ *Commands, c *Client, args [][]byte, dst []byte) []byte {
	return c.appendError(dst, args, errMaint)
}

func clientID(_ *Commands, c *Client, _ [][]byte, dst []byte) []byte {
	return resp.AppendInt(dst, c.id)
}

// nameFault says what is wrong with a client's name, or nothing.
func nameFault(name []byte) string {
	if !printable(name) {
		return errName
	}
	if len(name) > maxAttribute {
		return fmt.Sprintf("ERR Client names cannot be longer than %d bytes", maxAttribute)
	}
	return ""
}

// printable reports whether b consists of visible ASCII characters.
func printable(b []byte) bool {
	return !slices.ContainsFunc(b, func(x byte) bool { return x < '!' || x > '~' })
}

func clientSetName(_ *Commands, c *Client, args [][]byte, dst []byte) []byte {
	if fault := nameFault(args[2]); fault != "" {
		return resp.AppendError(dst, fault)
	}
	c.identity.SetName(string(args[2]))
	return resp.AppendStatus(dst, "OK")
}

func clientGetName(_ *Commands, c *Client, _ [][]byte, dst []byte) []byte {
	if c.Name() == "" {
		return resp.AppendNull(dst, c.Proto)
	}
	return resp.AppendBulkString(dst, c.Name())
}

// clientSetInfo answers CLIENT SETINFO lib-name|lib-ver value.
func clientSetInfo(_ *Commands, c *Client, args [][]byte, dst []byte) []byte {
	var field *string
	switch {
	case is(args[2], "lib-name"):
		field = &c.libName
	case is(args[2], "lib-ver"):
		field = &c.libVer
	default:
		return resp.AppendError(dst, "ERR Unrecognized option '"+cString(args[2], 128)+"'")
	}
	if len(args[3]) > maxAttribute {
		return resp.AppendError(dst, fmt.Sprintf("ERR %s cannot be longer than %d bytes", args[2], maxAttribute))
	}
	if !printable(args[3]) {
		return resp.AppendError(dst, "ERR "+string(args[2])+" cannot contain spaces, newlines or special characters.")
	}
	c.set(func(*Client) { *field = string(args[3]) })
	return resp.AppendStatus(dst, "OK")
}

// clientSwitch answers a subcommand that takes on or off.
func clientSwitch(set func(c *Client, on bool)) handler {
	return func(_ *Commands, c *Client, args [][]byte, dst []byte) []byte {
		on := is(args[2], "on")
		if !on && !is(args[2], "off") {
			return resp.AppendError(dst, errSyntax)
		}
		c.set(func(c *Client) { set(c, on) })
		return resp.AppendStatus(dst, "OK")
	}
}

// clientReply refuses to fall silent: a lock whose reply is never read is a
// lock nobody knows to hold.
func clientReply(_ *Commands, c *Client, args [][]byte, dst []byte) []byte {
	switch {
	case is(args[2], "on"):
		return resp.AppendStatus(dst, "OK")
	case is(args[2], "off"), is(args[2], "skip"):
		return c.appendRefusal(dst, "CLIENT REPLY "+strings.ToUpper(string(args[2])), "clients need the reply to know whether they hold the lock")
	}
	return resp.AppendError(dst, errSyntax)
}

func clientInfo(_ *Commands, c *Client, _ [][]byte, dst []byte) []byte {
	return resp.AppendVerbatim(dst, c.Proto, "txt", string(c.appendInfo(nil, time.Now())))
}

// clientList answers CLIENT LIST [TYPE type] [ID id ...].
func clientList(s *Commands, c *Client, args [][]byte, dst []byte) []byte {
	want, fault := parseClientList(args[2:])
	if fault != "" {
		return resp.AppendError(dst, fault)
	}
	var b []byte
	now := time.Now()
	for _, other := range s.cfg.Clients.all() {
		if want(other) {
			b = other.appendInfo(b, now)
		}
	}
	return resp.AppendVerbatim(dst, c.Proto, "txt", string(b))
}

func parseClientList(args [][]byte) (want func(*Client) bool, fault string) {
	switch {
	case len(args) == 0:
		return func(*Client) bool { return true }, ""
	case len(args) == 2 && is(args[0], "type"):
		switch strings.ToLower(string(args[1])) {
		case "normal":
			return func(c *Client) bool { return !c.subscribes() }, ""
		case "pubsub":
			return (*Client).subscribes, ""
		case "master", "replica", "slave":
			return func(*Client) bool { return false }, ""
		}
		return nil, "ERR Unknown client type '" + cString(args[1], 128) + "'"
	case len(args) >= 2 && is(args[0], "id"):
		ids := map[int64]bool{}
		for _, arg := range args[1:] {
			id, ok := keyspace.ParseInt(arg)
			if !ok {
				return nil, "ERR Invalid client ID"
			}
			ids[id] = true
		}
		return func(c *Client) bool { return ids[c.id] }, ""
	}
	return nil, errSyntax
}

// clientKill answers CLIENT KILL addr, and CLIENT KILL filter value [filter value ...].
func clientKill(s *Commands, c *Client, args [][]byte, dst []byte) []byte {
	pairs, oldForm := append([][]byte{[]byte("skipme"), []byte("yes")}, args[2:]...), len(args) == 3
	if oldForm {
		pairs = [][]byte{[]byte("addr"), args[2]}
	}
	filters := map[string]func(*Client) bool{} // a repeated filter replaces the earlier one
	for pair := range slices.Chunk(pairs, 2) {
		var errText string
		if filters[strings.ToLower(string(pair[0]))], errText = s.killFilter(c, pair); errText != "" {
			return resp.AppendError(dst, errText)
		}
	}
	victims := s.cfg.Clients.all()
	for _, matches := range filters {
		victims = slices.DeleteFunc(victims, func(other *Client) bool { return !matches(other) })
	}
	for _, victim := range victims {
		if s.Goodbye(victim); victim == c {
			c.Killed = true
		} else if victim.Killer != nil {
			victim.Killer.Kill()
		}
	}
	switch {
	case !oldForm:
		return resp.AppendInt(dst, int64(len(victims)))
	case len(victims) == 0:
		return resp.AppendError(dst, "ERR No such client")
	}
	return resp.AppendStatus(dst, "OK")
}

func (s *Commands) killFilter(self *Client, pair [][]byte) (matches func(*Client) bool, errText string) {
	name, value := pair[0], pair[len(pair)-1]
	switch n, isNumber := keyspace.ParseInt(value); {
	case len(pair) < 2:
	case is(name, "id") && (!isNumber || n < 1):
		return nil, "ERR client-id should be greater than 0"
	case is(name, "id"), is(name, "type"):
		return parseClientList(pair)
	case is(name, "maxage") && !isNumber:
		return nil, "ERR maxage is not an integer or out of range"
	case is(name, "maxage") && n < 1:
		return nil, "ERR maxage should be greater than 0"
	case is(name, "maxage"):
		return func(c *Client) bool { return int64(time.Since(c.created)/time.Second) >= n }, ""
	case is(name, "addr"):
		return func(c *Client) bool { return c.addr == string(value) }, ""
	case is(name, "laddr"):
		return func(c *Client) bool { return c.laddr == string(value) }, ""
	case is(name, "user") && !slices.Contains(s.Users.Names(), string(value)):
		return nil, "ERR No such user '" + cString(value, 128) + "'"
	case is(name, "user"):
		return func(c *Client) bool { account, _ := c.Login(); return account.Name == string(value) }, ""
	case is(name, "skipme") && (is(value, "yes") || is(value, "no")):
		return func(c *Client) bool { return c != self || is(value, "no") }, ""
	}
	return nil, errSyntax
}

// subscribes reports whether the client subscribes to anything.
func (c *Client) subscribes() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.channels+c.patterns+c.shardChannels > 0
}

// appendInfo appends the line of c in CLIENT LIST.
func (c *Client) appendInfo(b []byte, now time.Time) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, field := range [...]struct{ key, value string }{
		{"id", strconv.FormatInt(c.id, 10)},
		{"addr", c.addr},
		{"laddr", c.laddr},
		{"name", c.Name()},
		{"age", seconds(now.Sub(c.created))},
		{"idle", seconds(c.Silence(now))},
		{"flags", c.flags()},
		{"db", strconv.Itoa(c.DB)},
		{"sub", strconv.Itoa(c.channels)},
		{"psub", strconv.Itoa(c.patterns)},
		{"ssub", strconv.Itoa(c.shardChannels)},
		{"multi", "-1"},
		{"cmd", cmp.Or(*cmp.Or(c.Command.Load(), new(string)), "NULL")},
		{"user", c.user},
		{"redir", strconv.FormatInt(c.redirect(), 10)},
		{"resp", strconv.Itoa(c.Proto)},
		{"lib-name", c.libName},
		{"lib-ver", c.libVer},
	} {
		b = append(append(append(append(b, field.key...), '='), field.value...), ' ')
	}
	b[len(b)-1] = '\n'
	return b
}

// flags are Redis's letters: P subscribed, b blocked, e no-evict, T no-touch, N none.
func (c *Client) flags() string {
	flags := ""
	if c.channels+c.patterns+c.shardChannels > 0 {
		flags += "P"
	}
	if c.unblock.Load() != nil {
		flags += "b"
	}
	if c.noEvict {
		flags += "e"
	}
	if c.noTouch {
		flags += "T"
	}
	return cmp.Or(flags, "N")
}

// seconds renders a duration in whole seconds, at least 0.
func seconds(d time.Duration) string {
	return strconv.FormatInt(int64(max(d, 0)/time.Second), 10)
}
